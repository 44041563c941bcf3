// Command eggsfs is eggsfuse under the name that mount(8) looks for: the type of a mount is fuse.eggsfs, so
// "mount -t fuse.eggsfs", "mount -o remount" and lines of fstab(5) with that type call eggsfs.
package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
)

// exitFailure is mount(8)'s exit code for a failed mount.
const exitFailure = 32

func main() {
	program, err := find()
	if err == nil {
		err = syscall.Exec(program, append([]string{"eggsfs"}, os.Args[1:]...), os.Environ())
	}
	fmt.Fprintln(os.Stderr, "eggsfs: cannot start eggsfuse, which does the work:", err)
	os.Exit(exitFailure)
}

// find returns eggsfuse: the one beside this program, or else the one in PATH.
func find() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	beside := filepath.Join(filepath.Dir(self), "eggsfuse")
	if _, err := os.Stat(beside); !errors.Is(err, fs.ErrNotExist) {
		return beside, err
	}
	return exec.LookPath("eggsfuse")
}
