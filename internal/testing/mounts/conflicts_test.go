package mounts

import "slices"

// version is a published content, and how it came from the earlier ones.
type version struct {
	data      string
	number    int // counts the file's versions from 1
	rewritten int // the last version that did not just continue its predecessor
}

// continues reports whether readers of an older version follow this one.
func (v version) continues(old version) bool { return old.data == "" || v.rewritten == old.rewritten }

// changes is what was done to a changeable file since the version that it builds on.
type changes struct {
	truncated bool
	written   []span // outside the tail
	appends   bool   // the bytes from the first O_APPEND write on are the tail
	tail      int
}

type span struct{ from, to int }

// record notes a write to a file of that size.
func (c *changes) record(off, n, size int, appends bool) {
	if appends && !c.appends {
		c.appends, c.tail = true, size
	}
	s := span{off, off + n}
	if c.appends {
		s.to = min(s.to, c.tail)
	}
	if s.from < s.to {
		c.written = append(c.written, s)
	}
}

func (d *draft) beganEmpty() bool { return d.truncated || d.from.data == "" }

// rebase resolves a write conflict with another mount's version. The appends of an evicted mount follow that version,
// and a copy replaces it. The generator causes no other conflict.
func (d *draft) rebase(theirs version) {
	d.from, d.truncated = theirs, !d.appends
	if d.appends {
		d.data, d.tail = theirs.data+d.data[d.tail:], len(theirs.data)
	}
}

// next returns the version that a draft becomes.
func (d *draft) next() version {
	v := d.from
	v.data, v.number = d.data, v.number+1
	if d.beganEmpty() || slices.ContainsFunc(d.written, func(s span) bool { return s.from < len(d.from.data) }) {
		v.rewritten = v.number
	}
	return v
}

// keepsVersion reports whether a draft stays with its version for the sake of its readers.
func (d *draft) keepsVersion() bool {
	return d.changeable && !d.dirty && d.base != nil && d.mutators == 0 && !d.base.continues(d.from)
}
