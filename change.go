package eggsfs

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/setid"
)

// options returns the attributes of a new file or directory. It belongs to the user who runs the program.
func options(mode fs.FileMode) client.CreateOptions {
	return client.CreateOptions{
		Mode: bitsOf(mode), UID: uint32(os.Getuid()), GID: uint32(os.Getgid()), Groups: processGroups{},
	}
}

// processGroups are the supplementary groups of this process.
type processGroups struct{}

func (processGroups) Contains(gid uint32) bool {
	groups, err := os.Getgroups()
	return err == nil && slices.Contains(groups, int(gid))
}

// fileOptions is options for a file whose caller names no permissions.
func fileOptions() client.CreateOptions {
	o := options(0o666)
	o.Umask = 0o022
	return o
}

// keepAccess gives a replacement the mode and owner of the old file. Its ACL follows with the extended attributes.
func keepAccess(o *client.CreateOptions, old *client.Attr) {
	o.Mode, o.UID, o.GID = setid.Clear(old.Mode), old.UID, old.GID
	o.Umask, o.NoInherit = 0, true
}

// Mkdir makes a directory. Its permissions are perm, whatever the umask is.
func (f *FS) Mkdir(name string, perm fs.FileMode) error {
	return f.fail("mkdir", name, f.mkdir(name, perm))
}

func (f *FS) mkdir(name string, perm fs.FileMode) error {
	dir, last, err := f.parent(name)
	if err == nil {
		_, err = f.c.Mkdir(f.ctx, dir, last, options(perm))
	}
	return err
}

// MkdirAll makes a directory, and the missing ones above it. It does nothing if the directory exists.
func (f *FS) MkdirAll(name string, perm fs.FileMode) error {
	a, err := f.find(name, true)
	switch {
	case err == nil && a.ID.IsDir():
		return nil
	case err == nil:
		return f.fail("mkdir", name, eggs.NotDir)
	case !errors.Is(err, eggs.NotExist) && !errors.Is(err, eggs.NotDir) || name == ".":
		return f.fail("mkdir", name, err)
	}
	dir, err := f.findDir(".")
	if err != nil {
		return f.fail("mkdir", ".", err)
	}
	for end := range len(name) + 1 {
		if end < len(name) && name[end] != '/' {
			continue
		}
		if dir, err = f.ensureDir(dir, name[:end], perm); err != nil {
			return f.fail("mkdir", name[:end], err)
		}
	}
	return nil
}

// ensureDir returns the directory that a name leads to, and makes it if it is missing. parent is the directory that the
// name is in, so that only a symlink needs a walk from the root.
func (f *FS) ensureDir(parent eggs.InodeID, name string, perm fs.FileMode) (eggs.InodeID, error) {
	e, err := f.c.Lookup(f.ctx, parent, path.Base(name))
	switch {
	case errors.Is(err, eggs.NotExist):
		a, err := f.c.Mkdir(f.ctx, parent, path.Base(name), options(perm))
		if !errors.Is(err, eggs.Exist) { // otherwise it was created concurrently
			return a.ID, err
		}
	case err != nil || e.Target.IsDir():
		return e.Target, err
	}
	return f.findDir(name)
}

// findDir returns the directory that a name leads to.
func (f *FS) findDir(name string) (eggs.InodeID, error) {
	a, err := f.find(name, true)
	if err == nil && !a.ID.IsDir() {
		err = eggs.NotDir
	}
	return a.ID, err
}

// Symlink makes newname a symlink to oldname. It does not check whether oldname exists.
func (f *FS) Symlink(oldname, newname string) error {
	dir, last, err := f.parent(newname)
	if err == nil {
		_, err = f.c.Symlink(f.ctx, dir, last, oldname, options(0))
	}
	return f.failLink("symlink", oldname, newname, err)
}

// Rename renames a file, a symlink, or a directory with all that is in it, atomically. It replaces a file or symlink
// that has the new name. A directory can replace only an empty directory. If both names are hard links to one file, it
// removes oldname, whereas rename(2) would keep both.
func (f *FS) Rename(oldname, newname string) error { return f.rename(oldname, newname, false) }

// RenameExclusive is Rename that fails with [fs.ErrExist] if the new name is taken.
func (f *FS) RenameExclusive(oldname, newname string) error { return f.rename(oldname, newname, true) }

func (f *FS) rename(oldname, newname string, exclusive bool) error {
	from, old, err := f.parent(oldname)
	if err != nil {
		return f.failLink("rename", oldname, newname, err)
	}
	to, last, err := f.parent(newname)
	if err == nil {
		err = f.c.Rename(f.ctx, from, old, to, last, exclusive)
	}
	return f.failLink("rename", oldname, newname, err)
}

// Remove removes a file, a symlink or an empty directory.
func (f *FS) Remove(name string) error {
	dir, last, err := f.parent(name)
	if err == nil {
		err = f.remove(dir, last, false)
	}
	return f.fail("remove", name, err)
}

// RemoveAll removes a file, a symlink, or a directory with all that is in it. It does nothing if the name does not
// exist.
func (f *FS) RemoveAll(name string) error {
	dir, last, err := f.parent(name)
	if err == nil {
		err = f.remove(dir, last, true)
	}
	if errors.Is(err, eggs.NotExist) {
		return nil
	}
	return f.fail("remove", name, err)
}

func (f *FS) remove(dir eggs.InodeID, name string, all bool) error {
	e, err := f.c.Lookup(f.ctx, dir, name)
	if err != nil {
		return err
	}
	if !e.Target.IsDir() {
		return f.c.Unlink(f.ctx, dir, name, e.Target)
	}
	if c, ok := f.c.(*client.Client); ok && all {
		if err := c.RemoveAll(f.ctx, e.Target); err != nil {
			return err
		}
	}
	return f.c.Rmdir(f.ctx, dir, name)
}

// Chmod changes the permissions of a file or directory.
func (f *FS) Chmod(name string, mode fs.FileMode) error {
	bits := bitsOf(mode)
	return f.set("chmod", name, func(client.Attr) client.SetAttr { return client.SetAttr{Mode: &bits} })
}

// Chown changes the owner of a file or directory. An id of -1 stays as it is. As by chown(2), a file loses its
// set-user-id bit, and its set-group-id bit if its group may execute it.
func (f *FS) Chown(name string, uid, gid int) error {
	for _, n := range []int{uid, gid} {
		if n < -1 || int64(n) >= math.MaxUint32 {
			return f.fail("chown", name, eggs.E("", eggs.Invalid, fmt.Sprintf("id %d is out of range", n)))
		}
	}
	return f.set("chown", name, func(a client.Attr) client.SetAttr {
		s := client.SetAttr{UID: id(uid), GID: id(gid)}
		if mode := setid.Clear(a.Mode); !a.ID.IsDir() && mode != a.Mode {
			s.Mode = &mode
		}
		return s
	})
}

func id(n int) *uint32 {
	if n == -1 {
		return nil
	}
	u := uint32(n)
	return &u
}

// Chtimes changes the times of a file or directory. A zero time.Time leaves the time as it is. Times before 1677
// and after 2262 can't be stored, and fail with [eggs.Invalid].
func (f *FS) Chtimes(name string, atime, mtime time.Time) error {
	for _, t := range []time.Time{atime, mtime} {
		if !t.IsZero() && !eggs.TimeOf(t).Std().Equal(t) {
			return f.fail("chtimes", name, eggs.E("", eggs.Invalid, fmt.Sprintf("time %s is out of range", t)))
		}
	}
	return f.set("chtimes", name, func(client.Attr) client.SetAttr {
		return client.SetAttr{Atime: timeOf(atime), Mtime: timeOf(mtime)}
	})
}

func timeOf(t time.Time) *eggs.Time {
	if t.IsZero() {
		return nil
	}
	at := eggs.TimeOf(t)
	return &at
}

func (f *FS) set(op, name string, change func(client.Attr) client.SetAttr) error {
	a, err := f.find(name, true)
	if err == nil {
		_, err = f.c.SetAttr(f.ctx, a.ID, change(a))
	}
	return f.fail(op, name, err)
}
