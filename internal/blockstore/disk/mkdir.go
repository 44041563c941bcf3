package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// MkdirAll makes a directory, and the missing ones above it. When it returns, a power failure can't remove any
// of their names. It is no error if the directory exists. Errors are *eggs.Error of Kind NoSpace, IO and others.
func MkdirAll(path string, mode os.FileMode) error { return mkdirAll(path, mode, nil) }

// mkdirAll makes one level after the other, and syncs each name before it makes anything below. So of the
// directories that exist, only the lowest may be unsynced, made by a process that was killed. That one is synced,
// too.
func mkdirAll(path string, mode os.FileMode, fault func(op, name string) error) error {
	const op = "disk.MkdirAll"
	path = filepath.Clean(path)
	parent := filepath.Dir(path)
	st, err := os.Stat(path)
	switch {
	case err == nil && !st.IsDir():
		return wrap(op, path, unix.ENOTDIR)
	case err == nil:
		if err = syncPath(parent, fault); errors.Is(err, fs.ErrPermission) {
			err = nil // a process that may not open the parent did not make the directory
		}
	case errors.Is(err, fs.ErrNotExist) && parent != path:
		if err := mkdirAll(parent, mode, fault); err != nil {
			return err
		}
		if err = os.Mkdir(path, mode); err == nil || errors.Is(err, fs.ErrExist) {
			err = syncPath(parent, fault)
		}
	}
	if err != nil {
		return wrap(op, path, err)
	}
	return nil
}
