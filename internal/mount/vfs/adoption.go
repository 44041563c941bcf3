package vfs

import (
	"slices"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
)

// The kernel checks permissions at open(2), against the inode that it opens. A new file may later meet another mount's
// under its name. It must not read, change or replace that file unless its users could have.

// modeSticky lets only the owners of a file and of its directory remove or replace it.
const modeSticky = 0o1000

var errDenied = eggs.E("", eggs.Permission,
	"another mount has published a file under this name, and its permissions deny the user")

// fileUser is a user who has opened a file.
type fileUser struct {
	uid, gid uint32
	thread   uint32
	writes   bool
}

func userOf(c Caller) fileUser { return fileUser{uid: c.UID, gid: c.GID, thread: c.PID} }

func grantsOf(a *client.Attr) acl.Grants {
	return acl.Grants{Mode: a.Mode, GID: a.GID, ACL: acl.Of(a.Xattrs, acl.Access)}
}

// addGuest remembers another user than the creator who opens a file that has no version yet.
func (f *file) addGuest(by requester) {
	f.io.Lock()
	defer f.io.Unlock()
	if f.id != 0 || by.UID == f.creator.uid {
		return
	}
	guest := userOf(by.Caller)
	guest.writes = by.h.flags&unix.O_ACCMODE != unix.O_RDONLY
	isSame := func(u fileUser) bool { return u.uid == guest.uid && u.writes == guest.writes }
	f.guests = append(slices.DeleteFunc(f.guests, isSame), guest) // at most two for each user of the machine
}

// permits reports whether a user has some rights to a file, or owns it and so could get them. The user's groups are
// known while the opener or one of the file's writers runs as that user. io is held.
func (f *file) permits(u fileUser, a *client.Attr, want uint32) bool {
	c := acl.Credentials{UID: u.uid, GID: u.gid, Groups: func() ([]uint32, bool) {
		for _, pid := range append([]uint32{u.thread, f.writers.LastThread()}, f.writers.Writers()...) {
			if groups, known := f.fs.procs.Groups(pid, u.uid); known {
				return groups, true
			}
		}
		return nil, false
	}}
	return a.UID == u.uid || grantsOf(a).Permits(a.UID, c, want)
}

// mayAdopt reports whether an open file may build on another mount's. One without a version may only if its users could
// open that file in the same way. io is held.
func (f *file) mayAdopt(a *client.Attr) bool {
	if f.id != 0 {
		return true
	}
	creator := f.creator
	creator.writes = f.writers.Handles() > 0 || f.state.unpublished()
	return !slices.ContainsFunc(append(slices.Clip(f.guests), creator), func(u fileUser) bool {
		want := uint32(acl.Read)
		if u.writes {
			want |= acl.Write
		}
		return !f.permits(u, a, want)
	})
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

// guard makes a publish in a guarded directory replace only what has the name now. It fails if the creator could
// neither have overwritten nor removed that. io is held.
func (f *file) guard(next *client.Succession) (*client.Succession, error) {
	at := f.info().at
	e, err := f.fs.entryAt(f.fs.ctx, at)
	if err != nil {
		return nil, err
	}
	if e.Attr != nil && e.Attr.UID != f.creator.uid {
		if e.Target.Kind() != eggs.KindFile || !f.permits(f.creator, e.Attr, acl.Write) {
			return nil, f.adoptionError()
		}
	}
	next.New, next.Replaces = e.Target == 0, e.Target
	return next, nil
}
