package mounts

import (
	"cmp"
	"slices"
	"strings"
)

// version is a published content, and how it came from the earlier ones.
type version struct {
	data      string
	number    int // counts the file's versions from 1
	emptied   int // the last version that began empty
	rewritten int // the last version that did not just continue its predecessor
}

// continues reports whether readers of an older version follow this one.
func (v version) continues(old version) bool { return old.data == "" || v.rewritten == old.rewritten }

// changes is what was done to a changeable file since the version that it builds on.
type changes struct {
	truncated bool
	edits     bool   // they began on content, even if they have moved to an empty version since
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

func (d *draft) beganEmpty() bool {
	foundEmpty := d.from.data == "" && !d.edits
	return d.truncated || foundEmpty
}

// replacesWhole reports whether a draft takes the place of another mount's version instead of being merged with it.
func (d *draft) replacesWhole(theirs version) bool {
	if d.truncated && d.from.data != "" && theirs.emptied == d.from.emptied { // what it has discarded would come back
		return true
	}
	return d.beganEmpty() && slices.ContainsFunc(d.written, func(s span) bool {
		size := len(theirs.data)
		return strings.Trim(theirs.data[min(s.from, size):min(s.to, size)], "\x00") != ""
	})
}

// rebase resolves a write conflict. It reports false if the draft has no changes left.
func (d *draft) rebase(theirs version) bool {
	whole, mine := d.replacesWhole(theirs), d.data
	d.edits = !d.beganEmpty()
	if d.from, d.truncated = theirs, whole; whole {
		return true
	}
	d.data = theirs.data
	for _, s := range d.written {
		d.data = overwrite(d.data, s.from, mine[s.from:s.to])
	}
	if d.appends {
		d.data, d.tail = d.data+mine[d.tail:], len(d.data)
	}
	return mine != ""
}

// mergesToNothing reports whether the publish of a changeable draft would only adopt another mount's version.
func (m *model) mergesToNothing(d *draft) bool {
	f := cmp.Or(d.base, m.files[d.path])
	return f != nil && d.data == "" && !d.displaces && d.from.number != f.number && !d.replacesWhole(f.version)
}

// next returns the version that a draft becomes.
func (d *draft) next() version {
	v := d.from
	v.data, v.number = d.data, v.number+1
	if d.beganEmpty() {
		v.emptied = v.number
	}
	if d.beganEmpty() || slices.ContainsFunc(d.written, func(s span) bool { return s.from < len(d.from.data) }) {
		v.rewritten = v.number
	}
	return v
}

// keepsVersion reports whether a draft stays with its version for the sake of its readers.
func (d *draft) keepsVersion() bool {
	return d.changeable && !d.dirty && d.base != nil && d.mutators == 0 && !d.base.continues(d.from)
}

// catchUp is what an open(2) does to unpublished changes: it moves them to the newest version, unless they may replace it.
func (d *draft) catchUp() {
	onlyAppends := len(d.written) == 0 && (!d.truncated || d.from.data == "")
	isBehind := d.changeable && d.dirty && d.base != nil && d.from.number != d.base.number
	if isBehind && (onlyAppends || !d.beganEmpty()) {
		d.dirty = d.rebase(d.base.version)
	}
}
