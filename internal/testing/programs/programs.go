// Package programs gives tests the project's executables.
package programs

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"eggsfs/internal/testing/require"
)

// Build returns a folder with the programs below the given source folders, and a function that releases it.
// `make check` builds all programs once and names their folder in EGGS_TEST_BIN, since each link takes seconds.
// release does what that of WatchPanics does, too.
func Build(sources ...string) (dir string, release func(), err error) {
	dir, remove, err := build(sources)
	if err != nil {
		return "", nil, err
	}
	check, err := WatchPanics()
	if err != nil {
		remove()
		return "", nil, err
	}
	return dir, func() { remove(); check() }, nil
}

// TracesVariable names a file to which eggsnode adds the panics that it contains. A test that plants one empties the
// variable for its nodes.
const TracesVariable = "EGGSFS_TEST_TRACES"

// traces is the file of TracesVariable, which all tests of a binary share.
var traces struct {
	sync.Mutex
	path  string
	users int
}

// WatchPanics returns a function that ends the test binary with a failure if a node that it has started meanwhile has
// contained a panic.
func WatchPanics() (check func(), err error) {
	traces.Lock()
	defer traces.Unlock()
	if traces.users == 0 {
		f, err := os.CreateTemp("", "eggs-traces-")
		if err != nil {
			return nil, err
		}
		traces.path = f.Name()
		const anyUser = 0o666
		if err := errors.Join(f.Chmod(anyUser), f.Close(), os.Setenv(TracesVariable, f.Name())); err != nil {
			return nil, err
		}
	}
	traces.users++
	return sync.OnceFunc(checkPanics), nil
}

func checkPanics() {
	traces.Lock()
	defer traces.Unlock()
	text, err := os.ReadFile(traces.path)
	if traces.users--; traces.users == 0 || len(text) > 0 {
		os.Remove(traces.path)
	}
	if err != nil || len(text) > 0 {
		fmt.Fprintf(os.Stderr, "FAIL: the panics that nodes have contained (%v):\n%s", err, text)
		os.Exit(1)
	}
}

func build(sources []string) (dir string, remove func(), err error) {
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
