package vfs

import (
	"context"

	"eggsfs/internal/model/actor"
	"eggsfs/internal/mount/closing"
)

// actorOf identifies a caller. That must happen during its system call, since it may exit before the change is sent.
func (fs *FS) actorOf(c Caller) actor.Actor {
	if fs.config.Actor == nil {
		return c.user()
	}
	return fs.config.Actor(c.PID, c.UID)
}

// user returns the part of a caller's actor that costs nothing.
func (c Caller) user() actor.Actor { return actor.Actor{UID: c.UID, HasUID: true} }

// as returns the context for a change of names by a caller.
func (fs *FS) as(c Caller) context.Context { return actor.With(forUser(fs.ctx, c.UID), fs.actorOf(c)) }

// noteAuthor records who makes the next version of a published file: who begins it, or truncates it. io is held.
func (f *file) noteAuthor(by requester, e closing.Event) {
	if by.PID == 0 && by.UID == 0 && by.h != nil && !by.h.byName { // the kernel writes back a mapping, as root
		by.PID, by.UID = by.h.opener, by.h.uid
	}
	f.noteWriter(by.UID)
	if f.id == 0 || f.state.unpublished() && e == closing.Write {
		return
	}
	f.author = f.fs.actorOf(by.Caller)
}
