package vfs

import (
	"eggsfs/client"
	"eggsfs/eggs"
)

// blankness is the state of a new file that was opened without O_TRUNC, as by touch(1) or flock(1). Had the mount seen
// another mount's file of that name, it would have opened that one. So it replaces nothing until it is changed.
type blankness uint8

const (
	notBlank    blankness = iota
	blank                 // it was neither written, truncated nor renamed
	yielded               // and another file has its name, or has reserved it
	placeholder           // it was opened in place of a file that another mount has not published: see placeholder.go
)

// setBlank changes the file's blankness. io is held.
func (f *file) setBlank(b blankness) {
	if f.blank == b {
		return
	}
	f.fs.inodes.mu.Lock()
	defer f.fs.inodes.mu.Unlock()
	f.blank, f.replaces = b, f.replaces || b == yielded
}

// sendBlank links a blank file if its name is free, and reports whether it did. Otherwise the file stays unpublished,
// so that a later write through a surviving descriptor makes it a replacement like any other. io is held.
func (f writeOnce) sendBlank() (linked bool, err error) {
	if f.blank == yielded {
		return false, nil
	}
	next := &client.Succession{New: true, Exclusive: true, MayDefer: true}
	_, err = f.send(next)
	if l := f.lease.Load(); f.lostRace(err) && l != nil {
		if err := l.Refresh(f.fs.ctx); err != nil {
			return false, err
		}
		if l.State().File != 0 { // another mount has published it
			f.yield()
			return false, nil
		}
		f.endLease() // it has ended in the shard, and an empty file needs none
		_, err = f.send(next)
	}
	if eggs.KindOf(err) != eggs.Exist {
		return err == nil, err
	}
	f.yield()
	return false, nil
}

// yield leaves the name to the file that has it. io is held.
func (f writeOnce) yield() {
	f.dropWriter()
	f.charge.Release()
	f.setBlank(yielded)
}
