// Package programs gives tests the project's executables.
package programs

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
)

// Build returns a folder with the programs below the given source folders, and a function that releases it.
// `make check` builds all programs once and names their folder in EGGS_TEST_BIN, since each link takes seconds.
func Build(sources ...string) (dir string, release func(), err error) {
	if dir := os.Getenv("EGGS_TEST_BIN"); dir != "" {
		return dir, func() {}, nil
	}
	if dir, err = os.MkdirTemp("", "eggs-bin-"); err != nil {
		return "", nil, err
	}
	for _, source := range sources {
		build := exec.Command("go", "build", "-C", source, "-o", dir+"/", "./...")
		if out, err := build.CombinedOutput(); err != nil {
			os.RemoveAll(dir)
			return "", nil, fmt.Errorf("building the programs in %s: %w\n%s", source, err, out)
		}
	}
	return dir, func() { os.RemoveAll(dir) }, nil
}

// DependOn makes go test discard the package's cached result when a source of the programs below the given folder
// changes. Go knows only what a test imports, and the files that it opens while it runs.
func DependOn(t testing.TB, source string) {
	t.Helper()
	if os.Getenv("EGGS_TEST_BIN") != "" { // the programs are not built from the sources
		return
	}
	const format = "{{if and .Module .Module.Main}}{{.Dir}}{{end}}"
	list := exec.Command("go", "list", "-C", source, "-deps", "-f", format, "./...")
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		t.Fatalf("%v: %v", list, err)
	}
	for dir := range strings.Lines(string(out)) {
		_, err := os.ReadDir(strings.TrimSuffix(dir, "\n")) // Go records the size and time of each entry
		require.NoError(t, err)
	}
}
