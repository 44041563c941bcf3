package eggsfs

import (
	"eggsfs/client"
	"eggsfs/eggs"
)

// Copy copies a file, following symlinks. The copy shares the blocks of the original, so it takes neither time nor disk
// space, unless its directory asks for more parity or another storage class. It appears as after [FS.Create], and a new
// file has the permissions and the ACL of the original. Later changes of one don't affect the other.
func (f *FS) Copy(oldname, newname string) error {
	return f.failLink("copy", oldname, newname, f.copy(oldname, newname))
}

func (f *FS) copy(oldname, newname string) error {
	c, ok := f.c.(*client.Client)
	if !ok {
		return eggs.ReadOnly
	}
	source, err := f.find(oldname, true)
	switch {
	case err != nil:
		return err
	case source.ID.IsDir():
		return eggs.IsDir
	case source.Special.Valid():
		return eggs.E("", eggs.Invalid, "it is a FIFO, socket or device")
	}
	dir, last, old, err := f.resolve(newname)
	if err != nil {
		return err
	}
	o := options(modeOf(source.Mode).Perm())
	if o.Unregistered = true; old != nil {
		keepAccess(&o, old)
	}
	w, err := c.CreateCopy(f.ctx, &source, dir, last, o)
	if err != nil {
		return err
	}
	if old != nil {
		w.SetXattrs(old.Xattrs)
	} else if l := source.Xattrs[client.AccessACL]; l != nil { // without it, the owning group would get the mask
		w.SetXattrs(map[string][]byte{client.AccessACL: l})
	}
	_, err = w.Close(f.ctx)
	return err
}
