// Package programs gives tests the project's executables.
package programs

import (
	"fmt"
	"os"
	"os/exec"
)

// Build returns a folder with the programs below the given source folders, and a function that releases it. `make test`
// builds all programs once and names their folder in EGGS_TEST_BIN, since each link takes seconds.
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
