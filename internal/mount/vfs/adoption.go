package vfs

import (
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
)

// The kernel checks permissions at open(2), against the inode that it opens. A new file may later meet another mount's
// under its name. It must not read, change or replace that file unless its creator could have.

// modeSticky lets only the owners of a file and of its directory remove or replace it.
const modeSticky = 0o1000

var errDenied = eggs.E("", eggs.Permission,
	"another mount has published a file under this name, and its permissions deny the user")

type creator struct{ uid, gid uint32 }

// credentials returns those of the file's creator. The groups are known while one of the processes that opened
// or wrote the file lives. io is held.
func (f *file) credentials() acl.Credentials {
	return acl.Credentials{UID: f.creator.uid, GID: f.creator.gid, Groups: func() ([]uint32, bool) {
		for _, pid := range append([]uint32{f.thread}, f.writersNow()...) {
			if groups, known := f.fs.procs.Groups(pid, f.creator.uid); known {
				return groups, true
			}
		}
		return nil, false
	}}
}

// mayAdopt reports whether an open file may build on another mount's. One without a version may only if its creator
// could open that file in the same way. io is held.
func (f *file) mayAdopt(a *client.Attr) bool {
	if f.id != 0 {
		return true
	}
	want := uint32(acl.Read)
	if len(f.writable) > 0 || f.state.unpublished() {
		want |= acl.Write
	}
	return f.creatorMay(a, want)
}

// creatorMay reports whether the creator has some rights to a file, or owns it and so could get them. io is held.
func (f *file) creatorMay(a *client.Attr, want uint32) bool {
	g := acl.Grants{Mode: a.Mode, GID: a.GID, ACL: acl.Of(a.Xattrs, acl.Access)}
	return a.UID == f.creator.uid || g.Permits(a.UID, f.credentials(), want)
}

// adoptionError is the error for a file that mayAdopt or guardedSuccession has refused.
func (f *file) adoptionError() error {
	at := f.info().at
	return &eggs.Error{Op: "fuse.open", Inode: at.dir, Name: at.name, Kind: eggs.Permission, Err: errDenied}
}

// isGuarded reports whether the sticky bit of the file's directory may keep its creator from replacing other files.
func (f *file) isGuarded() bool {
	at := f.info().at
	if f.creator.uid == 0 || at.inAnchor() {
		return false
	}
	dir, err := f.fs.client.Stat(f.fs.ctx, at.dir)
	return err != nil || dir.Mode&modeSticky != 0 && dir.UID != f.creator.uid
}

// guardedSuccession returns the condition of a publish in a guarded directory, where the name has another file than
// the one that was opened, or none. It fails if the creator could not have overwritten that file. io is held.
func (f writeOnce) guardedSuccession(e client.Entry) (*client.Succession, error) {
	if e.Attr == nil {
		return &client.Succession{New: true, MayDefer: true}, nil
	}
	writable := e.Target.Kind() == eggs.KindFile && f.creatorMay(e.Attr, acl.Write)
	if !writable && e.Attr.UID != f.creator.uid {
		return nil, f.adoptionError()
	}
	return &client.Succession{Replaces: e.Target, MayDefer: true}, nil
}
