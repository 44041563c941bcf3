package fuse

import (
	"slices"

	"eggsfs/internal/procfs"
)

// holderSearch looks for processes that have a draft open still. It may outlive the close that began it (inspect), so
// it has copies of what may change.
type holderSearch struct {
	d      *draft
	opener uint32
	pid    uint32 // the process that closes
	file   procfs.File
	mapped bool // a mapping may hold the file
	empty  bool // nobody has written yet
}

func (d *draft) search(pid uint32, h *handle) holderSearch {
	file := procfs.File{Major: d.fs.major, Minor: d.fs.minor, Ino: uint64(h.node), Writes: h.mayWrite()}
	return holderSearch{d, d.opener, pid, file, d.waitsForMappings(), d.body.Size() == 0}
}

// waitsForMappings reports whether a mapping may delay the publish. That of a changeable file does not: each close
// publishes what was written, and the end of the mapping publishes the rest. io is held.
func (d *draft) waitsForMappings() bool { return d.mayBeMapped && !d.changeable.Load() }

// run returns who holds the file. The package comment says whom it looks at. When nothing can be known, nobody does.
func (q holderSearch) run() holder {
	if q.pid == 0 || q.d.fs.blind { // 0: the process is of another pid namespace
		return nobody
	}
	access, err := procfs.AccessOf(q.pid, q.file)
	switch {
	case err != nil:
		return nobody
	case access != procfs.NoAccess:
		return itself
	case q.mapped && procfs.HasMapped(q.pid, q.file):
		return another
	}
	return q.amongWriters()
}

// amongWriters looks at the processes that wrote, and at the ancestors of the one that closes.
func (q holderSearch) amongWriters() holder {
	writers := q.d.writersNow()
	list := writers
	if !procfs.SameProcess(q.opener, q.pid) {
		list = append(slices.Clone(writers), procfs.Ancestors(q.pid, q.opener)...)
	}
	for _, p := range list {
		if procfs.SameProcess(p, q.pid) {
			continue
		}
		access, err := procfs.AccessOf(p, q.file)
		if err == nil && access != procfs.NoAccess || q.mapped && procfs.HasMapped(p, q.file) {
			return another
		}
	}
	// A writer that is being killed has no descriptors any more. Its FLUSH is on the way, and decides.
	killed := func(p uint32) bool { return !procfs.SameProcess(p, q.pid) && procfs.BeingKilled(p) }
	if slices.ContainsFunc(writers, killed) {
		return another
	}
	if !q.empty {
		return nobody
	}
	return q.amongChildren()
}

// amongChildren looks for a child that is meant to fill an empty file, such as a program that a shell starts in the
// background. A close-on-exec descriptor does not count: the child inherited it by accident.
func (q holderSearch) amongChildren() holder {
	ds := q.d.fs.drafts
	ds.mu.RLock()
	list := slices.Clone(q.d.holders)
	ds.mu.RUnlock()
	found := nobody
	for _, p := range append(list, procfs.Descendants(q.pid)...) {
		if procfs.SameProcess(p, q.pid) {
			continue
		}
		if procfs.InExec(p) { // nobody can look at its descriptors before it runs the program
			found = uncertain
			continue
		}
		if access, err := procfs.AccessOf(p, q.file); err == nil && access == procfs.AcrossExec {
			q.d.addHolder(p)
			return another
		}
	}
	return found
}

// addHolder has later searches look at a process that was found to hold the file.
func (d *draft) addHolder(pid uint32) {
	ds := d.fs.drafts
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if !slices.Contains(d.holders, pid) && len(d.holders) < maxWriters {
		d.holders = append(d.holders, pid)
	}
}

// writersNow is a copy of the processes that wrote, the opener first.
func (d *draft) writersNow() []uint32 {
	ds := d.fs.drafts
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	return slices.Clone(d.writers)
}
