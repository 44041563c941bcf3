package sim

import (
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
)

// place is a name in a directory. A file keeps it when the directory moves.
type place struct {
	dir  eggs.InodeID
	name string
}

// file is a file whose names only its own client uses. So that client knows where it is.
type file struct {
	token  uint64
	id     eggs.InodeID  // 0: the answer with the id was lost
	at     []place       // where it may be: one place, or more after an answer was lost
	absent bool          // it may also have been deleted
	was    place         // its last place, if it may have been deleted
	spans  []writtenSpan // its content

	changed  bool // replaced by a change that was based on it
	restored bool // it may have been undeleted since, or before
}

// filesClient writes files under names of its own, copies, moves, deletes and restores them. A file must be where an
// answer said, nowhere else, and with the bytes that were written.
func (c *actor) filesClient(changes int) {
	var mine []*file
	add := func(f *file) {
		if f != nil {
			mine = append(mine, f)
			c.w.mu.Lock()
			c.w.files = append(c.w.files, f)
			c.w.mu.Unlock()
		}
	}
	for range changes {
		if !c.think() {
			return
		}
		sure := slices.DeleteFunc(slices.Clone(mine), func(f *file) bool { return len(f.at) != 1 || f.absent })
		switch n := c.to(20); {
		case n < 6 || len(sure) == 0:
			add(c.write())
		case n < 10:
			c.move(pick(c.stream, sure), sure)
		case n < 12:
			c.unlink(pick(c.stream, sure))
		case n < 13:
			c.exchange(pick(c.stream, sure), sure)
		case n < 14:
			c.undelete(pick(c.stream, mine))
		case n < 15:
			add(c.changeFile(pick(c.stream, sure)))
		case n < 19:
			add(c.copyFile(pick(c.stream, mine)))
		default:
			c.checkFile(pick(c.stream, sure))
		}
	}
}

// notePlace records the outcome of an operation that gives f the place to: the file is there, or may be there, or did
// not move. In the last case its old place is checked.
func (c *actor) notePlace(f *file, what string, to place, err error) bool {
	c.checkError(what, err)
	switch {
	case err == nil:
		f.at, f.absent = []place{to}, false
	case eggs.KindOf(err) == eggs.Indeterminate:
		f.at = append(f.at, to)
	default:
		if len(f.at) == 1 && !f.absent {
			c.checkFile(f)
		}
		return false
	}
	return true
}

// checkFile looks up a file whose place is known, and fails unless it is there.
func (c *actor) checkFile(f *file) {
	at := f.at[0]
	e, err := c.Lookup(c.w.ctx, at.dir, at.name)
	switch k := eggs.KindOf(err); {
	case c.w.over() || k == eggs.Timeout || k == eggs.Indeterminate:
	case err != nil:
		c.w.fault(30, "client %d: file %d is not at %v %q: %v", c.id, f.token, at.dir, at.name, err)
	case uint64(e.Attr.UID) != f.token:
		c.w.fault(30, "client %d: %v %q is file %d, not %d", c.id, at.dir, at.name, e.Attr.UID, f.token)
	default:
		f.id = e.Target
	}
}

// move renames a file, sometimes over another one.
func (c *actor) move(f *file, others []*file) {
	from, to := f.at[0], c.strayPlace()
	var over *file
	if g := pick(c.stream, others); g != f && c.to(3) == 0 {
		over, to = g, g.at[0]
	}
	err := c.Rename(c.w.ctx, from.dir, from.name, to.dir, to.name, over == nil && c.to(2) == 0)
	if !c.notePlace(f, "rename", to, err) || over == nil {
		return
	}
	over.was = to
	if err == nil {
		over.at = nil
	}
	over.absent = true
}

// unlink deletes a file.
func (c *actor) unlink(f *file) {
	at := f.at[0]
	err := c.Unlink(c.w.ctx, at.dir, at.name, f.id)
	c.checkError("unlink", err)
	switch {
	case err == nil:
		f.at, f.absent, f.was = nil, true, at
	case eggs.KindOf(err) == eggs.Indeterminate:
		f.absent, f.was = true, at
	default:
		c.checkFile(f)
	}
}

// exchange swaps the names of two files in one directory, if there are two.
func (c *actor) exchange(f *file, others []*file) {
	for _, g := range others {
		if g == f || g.at[0].dir != f.at[0].dir {
			continue
		}
		a, b := f.at[0], g.at[0]
		err := c.Exchange(c.w.ctx, a.dir, a.name, b.name)
		if c.notePlace(f, "exchange", b, err) {
			c.notePlace(g, "exchange", a, err)
		}
		return
	}
}

// changeFile replaces a file with a new version based on it, as mounts do, and returns that version or nil.
func (c *actor) changeFile(f *file) *file {
	if f.id == 0 {
		return nil
	}
	w := &writer{c: c, to: f.at[0]}
	w.f = &file{token: c.token()}
	w.f.spans = inlineSpans(w.f.token)
	verbs := c.creation(w.to.dir, w.to.name, w.f.token)
	verbs[2].GetLinkFile().Follows = uint64(f.id)
	err := c.change(w.to.dir, verbs...)
	g := w.linked(err)
	if g == nil {
		c.checkFile(f)
		return nil
	}
	if f.absent, f.was = true, w.to; err == nil {
		f.at, f.changed = nil, true
	}
	return g
}

// undelete restores a deleted file, unless the collector was faster.
func (c *actor) undelete(f *file) {
	if f.id == 0 || !f.absent || len(f.at) > 0 {
		return
	}
	versions, err := c.Versions(c.w.ctx, f.was.dir, f.was.name)
	c.checkError("versions", err)
	i := slices.IndexFunc(versions, func(v client.Version) bool { return v.Target == f.id && v.Owned && v.To != 0 })
	if err != nil || i < 0 {
		return
	}
	to := place{f.was.dir, c.newPlace().name}
	f.restored = true
	c.notePlace(f, "undelete", to, c.Undelete(c.w.ctx, to.dir, versions[i], to.name, false))
}
