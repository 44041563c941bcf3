package fspath

import (
	"context"
	"errors"
	"path"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
)

var errReserved = eggs.E("", eggs.Invalid,
	"mounts show a directory's snapshots under this name, and such an entry would hide them: choose another name")

// CheckNew fails if a command would create an entry with the name that mounts reserve. One that exists may be used. The
// name is that of a path for package eggsfs.
func CheckNew(fsys *eggsfs.FS, name string) error {
	if path.Base(name) != fileattr.SnapshotDir {
		return nil
	}
	_, err := fsys.Lstat(name)
	return ErrorAt("/"+name, reservedIfAbsent(err))
}

// CheckNewIn is CheckNew for a name in a directory. Its error has no path.
func CheckNewIn(ctx context.Context, c client.API, dir eggs.InodeID, name string) error {
	if name != fileattr.SnapshotDir {
		return nil
	}
	_, err := c.Lookup(ctx, dir, name)
	return reservedIfAbsent(err)
}

func reservedIfAbsent(err error) error {
	if errors.Is(err, eggs.NotExist) {
		return errReserved
	}
	return err
}
