package mounts

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/mount/vfs"
	"eggsfs/wire"
)

// The model has the rules of write leases for names. It has none for the content that several mounts write at once, so
// the generator lets one mount at a time write a file, except in evict and copyTwice.

// announces reports whether a changeable file that is created with these flags exists everywhere at once.
func announces(flags uint32) bool { return flags&(unix.O_ACCMODE|unix.O_TRUNC) == unix.O_RDWR }

// announce gives a new file an empty first version.
func (m *model) announce(d *draft) {
	d.base = &file{version: d.next()}
	m.set(d.mount, d.path, d.base)
	d.from, d.announced, d.replaces = d.base.version, true, true
	d.dirty, d.exclusive, d.reserves, d.blank = false, false, false, false
}

// leasesName reports whether a draft is a new file that still has the name under which it was created.
func (m *model) leasesName(d *draft) bool {
	return d.dirty && d.origin() == nil && !d.displaces && d.path != ""
}

// isBeingCreated reports whether a free name is refused to O_EXCL, RENAME_NOREPLACE and link(2).
func (m *model) isBeingCreated(p string, except *mount) bool {
	return m.isReserved(p, except) ||
		m.anyDraft(func(d *draft) bool { return m.leasesName(d) && d.path == p && d.mount != except })
}

// followName is what a mount finds out about the name of a file that it writes. An overwrite follows its file. A file
// that another mount has removed or displaced is never published, and its content is kept.
func (m *model) followName(d *draft) {
	if d.path == "" || !d.dirty && d.mutators == 0 {
		return
	}
	p := d.path
	switch f := m.files[p]; {
	case slices.Contains(d.siblings, f):
	case m.leasesName(d) && f != nil:
		p = ""
	case !d.changeable && d.origin() != nil:
		p = m.pathOf(d.origin())
		for _, sibling := range d.siblings { // which is the same file on a local disk
			p = cmp.Or(p, m.pathOf(sibling))
		}
	}
	if p == "" {
		// Unfinished content of a file whose last link is gone is kept without a name.
		hadLinks := slices.ContainsFunc(d.siblings, func(f *file) bool { return f.anchored })
		d.reserves, d.displaced = false, !isHome(d.path) && !hadLinks
	}
	d.path = p
}

// followNames is followName for a mount's files of one name.
func (m *model) followNames(by *mount, p string) {
	for _, d := range m.drafts {
		if d.mount == by && d.path == p {
			m.followName(d)
		}
	}
}

// isSameFile reports whether a draft and a published file, which may be nil, would be one file on a local disk.
func (d *draft) isSameFile(f *file) bool {
	return f != nil && (d.origin() == f || slices.Contains(d.siblings, f))
}

// followOverwrites is followName for the other overwrites of a draft's file on its mount, which its publish concerns.
func (m *model) followOverwrites(d *draft) {
	for _, other := range m.drafts {
		isOverwrite := !other.changeable && other.dirty && other.origin() != nil
		if other != d && other.mount == d.mount && isOverwrite && other.isSameFile(d.origin()) {
			m.followName(other)
		}
	}
}

// writes reports whether a draft may have a write lease on a name or its file.
func (m *model) writes(d *draft, t target) bool {
	home := m.homeOf(t.path)
	mayHaveLease := d.dirty || d.mutators > 0 || d.wasWritable
	return mayHaveLease && (d.isSameFile(m.files[home]) || d.path == t.path || d.path == home)
}

// hasStalledWriter reports whether a call that needs a lease would wait for an eviction.
func (m *model) hasStalledWriter(t target) bool {
	return m.anyDraft(func(d *draft) bool { return d.mount.stalled && m.writes(d, t) })
}

// isSecondWriter reports whether an open(2) would give a file writers on two mounts.
func (m *model) isSecondWriter(by *mount, t target, flags uint32) bool {
	isRefused := flags&unix.O_EXCL != 0 && (t.exists() || m.isBeingCreated(t.path, nil))
	if !mayWrite(flags) || isRefused && !m.hasStalledWriter(t) {
		return false
	}
	return m.anyDraft(func(d *draft) bool { return d.mount != by && m.writes(d, t) })
}

// showAnnounced lets another client look at the files that are announced. Until one does, they may count as
// unpublished for a rename by their own mount, for a snapshot, and when their mount is killed.
func (w *world) showAnnounced() {
	if w.anyDraft(func(d *draft) bool { return d.announced }) {
		w.checkTree()
	}
}

// syncBeforeMove precedes the move of a file to another directory or to its anchor. That makes other mounts publish
// their changes unless they are a replacement, which the model does not tell apart. It reports whether they had any, so
// that what the caller has looked up is out of date.
func (w *world) syncBeforeMove(by *mount, t target) (synced bool) {
	for _, m := range w.mounts {
		for _, d := range m.descriptors {
			isMoved := d.open.base != nil && d.open.base == w.files[t.path]
			if m != by && isMoved && d.open.changeable && d.open.dirty {
				w.fsync(m, d)
				synced = true
			}
		}
	}
	return synced
}

// recallLines makes a reader's open, which has the other mounts publish what they have appended to the file. They may
// also publish what a poll would, as of `job > log`. A synced file in a write-once directory is no log.
func (w *world) recallLines(by *mount, t target, open func()) {
	recalled := slices.DeleteFunc(slices.Clone(w.drafts), func(d *draft) bool {
		return d.mount == by || d.mount.stalled || !d.changeable || d.base != t.file || !d.dirty
	})
	if !w.mayChange(w.homeOf(t.path)) || len(recalled) == 0 {
		open()
		return
	}
	changed := w.changesTree(open)
	for _, d := range recalled {
		if d.appends || changed {
			w.expect(w.publish(d), nil)
		}
	}
}

// closeOnly closes a descriptor that has no duplicate. It injects no outage, and leaves the model to the caller.
func (w *world) closeOnly(m *mount, d *descriptor) error {
	w.logf(m, "close %d", d.pid)
	m.remove(func(x *descriptor) bool { return x == d })
	defer d.handle.Release()
	return d.handle.Flush(vfs.Caller{PID: d.pid}, uint64(d.pid))
}

// evict stalls a mount that is writing a file, until another mount has written that file too. Appends to a changeable
// file are then published after the other mount's. Other changes fail, and become an unfinished version.
func (w *world) evict(m *mount) {
	other := pick(w, w.mounts)
	if other == m || other.stalled {
		return
	}
	for len(m.descriptors) > 0 {
		w.close(m, m.descriptors[0])
	}
	t, mode := w.someName(m), pick(w, []openMode{copyMode, appendMode})
	isOpen := w.anyDraft(func(d *draft) bool { return w.writes(d, t) || t.file != nil && d.origin() == t.file })
	if isOpen || len(other.descriptors) >= maxDescriptors {
		return
	}
	d := w.openAs(m, t, mode)
	if d == nil {
		return
	}
	w.writeSome(m, d)
	w.sync(m)
	time.Sleep(settleTime) // for the return of its delegation
	w.logf(m, "stall until it is overdue")
	w.partition(m, true)
	time.Sleep(wire.RegistrationOverdue + settleTime)

	evicted := d.open.draft
	w.drafts = slices.DeleteFunc(w.drafts, func(x *draft) bool { return x == evicted })
	theirs := w.openAs(other, w.resolve(other, t.path), mode)
	w.writeSome(other, theirs)
	w.expect(w.closeOnly(other, theirs), w.publish(theirs.open.draft))
	w.release(theirs.open.draft, mode.flags)
	if evicted.changeable && t.file == nil { // it was created on two mounts at once
		w.files[t.path].renumbered = true
	}
	w.sync(other)

	w.logf(m, "resume")
	w.partition(m, false)
	time.Sleep(pick(w, []time.Duration{0, recoveryTime})) // it may or may not know of its eviction
	if evicted.changeable && evicted.appends {
		evicted.base = w.files[evicted.path]
		w.drafts = append(w.drafts, evicted)
		w.close(m, d)
	} else {
		w.expect(w.closeOnly(m, d), eggs.Evicted)
		w.keptParts = append(w.keptParts, strings.Trim(evicted.data, "\x00"))
	}
	time.Sleep(settleTime)
	w.checkTree()
}
