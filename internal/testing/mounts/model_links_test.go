package mounts

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/mount/vfs"
)

// A file with hard links is at a path that no directory lists, its home. Each of its names has a file that only
// points to the home. It has the policy of its oldest name.

func isHome(p string) bool { return path.Base(p) == eggs.AnchorName }

// homeOf returns the home of a link, and any other path as it is.
func (m *model) homeOf(p string) string {
	if f := m.files[p]; f != nil {
		return cmp.Or(f.home, p)
	}
	return p
}

// namesOf returns the names of the file at a path, which may be a home.
func (m *model) namesOf(p string) []string {
	if !isHome(p) {
		return []string{p}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.files)), func(name string) bool { return m.files[name].home != p })
}

// byAge returns the names of the file at a path, oldest first.
func (m *model) byAge(p string) []string {
	names := m.namesOf(p)
	slices.SortFunc(names, func(a, b string) int { return m.files[a].linkNumber - m.files[b].linkNumber })
	return names
}

// mayChange reports whether the file at a path, which may be a home, is changeable.
func (m *model) mayChange(p string) bool { return isChangeable(m.byAge(p)[0]) }

// changesOpenPolicy reports whether an open file with hard links gets another policy when a name is removed, or with to
// moved. As for a file that is moved while it is open, the guides leave the result open.
func (m *model) changesOpenPolicy(name, to string) bool {
	home := m.homeOf(name)
	if home == name || !m.anyDraft(func(d *draft) bool { return d.path == home || d.origin() == m.files[home] }) {
		return false
	}
	names := m.byAge(home)
	if to == "" && len(names) > 1 {
		to = names[1]
	}
	return names[0] == name && to != "" && isChangeable(to) != isChangeable(name)
}

// hasBecomeWriteOnce reports whether a mount has a linked file open as changeable, which it no longer is, or a synced
// write-once file. The generator avoids another open, for the reason given at changesOpenPolicy.
func (m *model) hasBecomeWriteOnce(by *mount, p string) bool {
	home := m.homeOf(p)
	isChangeableDraft := func(d *draft) bool { return d.mount == by && d.path == home && d.changeable }
	isSynced := func(d *draft) bool { return d.mount == by && d.synced && d.base == m.files[home] }
	return home != p && !m.mayChange(home) && m.anyDraft(isChangeableDraft) || m.anyDraft(isSynced)
}

// allowChanges precedes an open of a name. A new file that is published under the oldest name of a linked file leaves
// its policy to the next oldest (docs/reference/links.md). If the mount is writing the linked file in place, that
// becomes changeable with its policy (docs/internals/mount.md).
func (m *model) allowChanges(by *mount, p string) {
	home := m.homeOf(p)
	if home == p || !m.mayChange(home) {
		return
	}
	for _, d := range m.drafts {
		if d.mount == by && d.base == m.files[home] && d.mutators > 0 {
			d.changeable, d.finished = true, false
		}
	}
}

// deleteUnnamed deletes the files that have lost their last link.
func (m *model) deleteUnnamed() {
	maps.DeleteFunc(m.files, func(p string, _ *file) bool { return len(m.namesOf(p)) == 0 })
}

// endLink precedes a mount's removal of a name. With the last link, its open files are deleted.
func (m *model) endLink(by *mount, p string) {
	if home := m.homeOf(p); home != p && len(m.namesOf(home)) == 1 {
		m.unlinkDrafts(by, home)
	}
}

// noteLink notes that a name is a link. A mount cannot tell from its history whether an earlier file of that name was
// deleted, or lives on under another one.
func (m *model) noteLink(p string) {
	for _, d := range m.drafts {
		d.renamed = d.renamed || d.path == p
	}
}

// anchor moves the file of a name to a home, unless it has one. All that is open of it follows.
func (m *model) anchor(by *mount, p string) {
	f := m.files[p]
	if f.home != "" {
		return
	}
	m.homes++
	f.anchored = true
	home := path.Join(path.Dir(p), fmt.Sprint("anchor", m.homes), eggs.AnchorName)
	m.files[home], m.files[p] = f, &file{home: home}
	for _, earlier := range m.earlier {
		delete(earlier, p)
	}
	for _, d := range m.drafts {
		if d.origin() == f {
			d.path, d.renamed = home, d.renamed || d.mount != by
		}
	}
	m.noteLink(p)
}

// link gives the file of a name, which has a home, another name. Write-behind does not defer that.
func (m *model) link(from, to string) {
	m.links++
	m.files[to] = &file{home: m.homeOf(from), linkNumber: m.links}
	m.noteLink(to)
	for _, earlier := range m.earlier {
		delete(earlier, to)
	}
}

// origin returns the published file that a draft is, or was opened to overwrite.
func (d *draft) origin() *file { return cmp.Or(d.base, d.replaced) }

// linkSome links a file, closed or open, to a free name.
func (w *world) linkSome(m *mount) {
	from := w.someName(m)
	if len(w.drafts) > 0 && w.chance(2) {
		if names := w.namesOf(pick(w, w.drafts).path); len(names) > 0 && names[0] != "" {
			from = w.resolve(m, pick(w, names))
		}
	}
	to := w.someName(m)
	if !from.exists() || to.exists() || w.avoidLink(m, from, to) || w.syncBeforeMove(m, from) {
		return
	}
	w.logf(m, "link %s %s", from.path, to.path)
	first, failed := w.homeOf(from.path) == from.path, false
	call := func() error {
		e, err := m.fs.Link(vfs.Caller{PID: w.newPID()}, from.node, to.dir, path.Base(to.path))
		if err == nil {
			m.lookups[e.ID]++
			m.setSize(e.ID, e.Size)
			w.dirIDs[e.Anchor] = true
		}
		return err
	}
	if d := from.draft; (d == nil || !d.dirty) && !w.isBeingCreated(to.path, m) && w.chance(outageOneIn/2) {
		failed = w.linkDuringOutage(m, from, to, call)
	} else {
		err := call()
		w.expect(err, w.linkOpen(m, from, to))
	}
	if home := w.homeOf(from.path); isHome(home) {
		w.followLink(m, from, to, first && failed, first)
	}
}

// linkOpen applies a link(2) to the model. It publishes the source if that is open.
func (w *world) linkOpen(m *mount, from, to target) error {
	if d := from.draft; d != nil && d.torn {
		return vfs.ErrNoLink
	} else if d != nil {
		if err := w.publish(d); err != nil {
			return err
		}
	}
	if w.anchor(m, from.path); w.isBeingCreated(to.path, m) {
		return eggs.Exist
	}
	w.link(from.path, to.path)
	return nil
}

// linkDuringOutage reports whether the call has failed. It may have given the file a home and no second name.
func (w *world) linkDuringOutage(m *mount, from, to target, call func() error) (failed bool) {
	w.syncAll()
	err := w.duringOutage(m, call)
	tree := w.tree()
	w.history.Printf("\t= %v", err)
	if tree[from.path].Anchor != 0 {
		w.anchor(m, from.path)
	}
	if home := w.homeOf(from.path); err != nil && isHome(home) { // this mount knows no more of it than the others
		w.noteLink(home)
	}
	_, linked := tree[to.path]
	w.require(err == nil == linked || eggs.KindOf(err) == eggs.Indeterminate, "%v, but linked: %t", err, linked)
	if w.require(err == nil || isOutage(err), "got %v", err); linked {
		w.link(from.path, to.path)
	}
	w.checkTree()
	return err != nil
}

// avoidLink reports whether the guides leave the result of a link(2) open.
func (w *world) avoidLink(m *mount, from, to target) bool {
	if w.hasStalledWriter(from) || w.hasStalledWriter(to) {
		return true
	}
	f := cmp.Or(from.file, w.files[w.homeOf(from.path)])
	if d := from.draft; d != nil && d.isNew() && (f != nil || w.isReserved(d.path, m)) { // it meets another mount's
		return true
	}
	return w.anyDraft(func(d *draft) bool {
		switch {
		case f != nil && d.origin() == f: // one that has lost its name looks for other ones only once
			return d.mount.stalled || d.path != w.homeOf(from.path) && (d.path == "" || !d.changeable)
		case f != nil && slices.Contains(d.siblings, f): // it follows either the link or a renamed file's publish
			return w.anyDraft(func(x *draft) bool { return x.mount == d.mount && x.displaces && x.path == d.path })
		case d.mount != m && d.isNew() && d.changeable && (d.path == from.path || d.path == to.path):
			// If it joins the file while that is open by another name, its mount has two inodes for it.
			return d.mount.stalled || d.truncated || len(d.mount.descriptorsOf(d)) > 1 || d.mutators == 0 ||
				w.anyDraft(func(x *draft) bool { return x != d && x.mount == d.mount && x.changeable })
		}
		return false
	})
}

func (m *mount) descriptorsOf(d *draft) []*descriptor {
	return slices.DeleteFunc(slices.Clone(m.descriptors), func(x *descriptor) bool { return x.open.draft != d })
}

// followLink writes and closes the open files whose state after a link(2) depends on when their mount notices it, in
// some cases after removing the first name. unaware: that includes the linking mount.
func (w *world) followLink(m *mount, from, to target, unaware, first bool) {
	var finish []*draft
	for _, d := range slices.Clone(w.drafts) {
		switch linked := d.path == w.homeOf(from.path); {
		case d.changeable:
			if d.mount != m && d.isNew() && (d.path == from.path || d.path == to.path) {
				finish = append(finish, d)
			}
		case !linked || d.mutators == 0:
		case d == from.draft || first && d.base != nil: // others may or may not see what is written after a publish
			finish = append(finish, d)
		case first && (d.mount != m || unaware) && w.chance(2):
			finish = append(finish, d)
		case first:
			w.resolve(d.mount, from.path)
		}
	}
	if len(w.namesOf(w.homeOf(from.path))) > 1 && w.chance(2) {
		w.unlinkName(m, w.resolve(m, from.path))
	}
	for _, d := range finish {
		all := d.mount.descriptorsOf(d)
		for _, x := range all {
			if x.flags&unix.O_APPEND == 0 || d.changeable { // the kernel's size of a write-once file may be a version's
				w.writeSome(d.mount, x)
			}
		}
		for _, x := range all {
			w.close(d.mount, x)
		}
	}
	time.Sleep(settleTime) // a reservation of the first name is released in the background
}
