package vfs

import (
	"maps"
	"slices"
	"sync"

	"eggsfs/eggs"
)

// drafts finds the drafts of a mount.
type drafts struct {
	mu           sync.RWMutex
	byNode       map[eggs.InodeID]*draft
	byDentry     map[dentry][]*draft
	pendingOpens map[pendingKey]*pendingOpen
	// unpublished counts the drafts with something to publish.
	unpublished int
}

func newDrafts() *drafts {
	return &drafts{
		byNode: map[eggs.InodeID]*draft{}, byDentry: map[dentry][]*draft{}, pendingOpens: map[pendingKey]*pendingOpen{},
	}
}

// add makes a new draft known.
func (ds *drafts) add(d *draft) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	d.linked = true
	ds.setState(d, dirty)
	ds.byNode[d.node] = d
	ds.byDentry[d.at] = append(ds.byDentry[d.at], d)
}

// forget removes a draft, and reports false if a handle is open still. Its io is held.
func (ds *drafts) forget(d *draft) bool {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if d.handles > 0 || ds.byNode[d.node] != d {
		return false
	}
	if d.changeable.Load() && d.id != 0 { // first, so that one of the two always knows the version
		d.fs.versions.set(d.node, d.id, !d.state.unpublished() && d.err == nil && !d.stalePages.Load())
	}
	d.ended = true
	ds.setState(d, clean)
	if d.linked { // linked stays set, so that a listing that began before shows the file
		ds.removeDentry(d)
	}
	delete(ds.byNode, d.node)
	return true
}

// all lists the drafts.
func (ds *drafts) all() []*draft {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	return slices.Collect(maps.Values(ds.byNode))
}

// unpublishedSet returns the drafts that have content to publish under a name.
func (ds *drafts) unpublishedSet() map[*draft]bool {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	set := map[*draft]bool{}
	for _, d := range ds.byNode {
		if d.state.unpublished() && d.linked {
			set[d] = true
		}
	}
	return set
}

// dropHandles takes all handles from a draft.
func (ds *drafts) dropHandles(d *draft) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	d.handles = 0
}

// unlink removes a draft's name, so that it will not be published. mu is held.
func (ds *drafts) unlink(d *draft) {
	if !d.linked {
		return
	}
	d.linked = false
	ds.removeDentry(d)
}

// replaced tells the other drafts of a name that d was published under it. mu is held.
func (ds *drafts) replaced(d *draft) {
	for _, x := range slices.Clone(ds.byDentry[d.at]) {
		if x == d {
			continue
		}
		if x.state.unpublished() {
			x.replaces = true
		} else if !x.changeable.Load() { // which finds out itself what has the name
			ds.unlink(x)
		}
	}
}

func (ds *drafts) removeDentry(d *draft) {
	list := slices.DeleteFunc(ds.byDentry[d.at], func(x *draft) bool { return x == d })
	if len(list) == 0 {
		delete(ds.byDentry, d.at)
	} else {
		ds.byDentry[d.at] = list
	}
}

// node returns the draft that the kernel knows as node, if there is one.
func (ds *drafts) node(node eggs.InodeID) *draft {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	return ds.byNode[node]
}

// ofFile returns the draft of the file that has a name and began with first. Its node is another one when two mounts
// have made the file at once, and the other one was faster.
func (ds *drafts) ofFile(first eggs.InodeID, at dentry) *draft {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	if d := ds.byNode[first]; d != nil {
		return d
	}
	for _, d := range ds.byDentry[at] {
		if d.first == first {
			return d
		}
	}
	return nil
}

// at reports whether a file is being made for a dentry.
func (ds *drafts) at(p dentry) bool {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	return len(ds.byDentry[p]) > 0
}

// replacing lists the drafts that will replace the finished file of a dentry.
func (ds *drafts) replacing(p dentry) []*draft {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	return slices.DeleteFunc(slices.Clone(ds.byDentry[p]), func(d *draft) bool {
		return !d.state.unpublished() || !d.replaces || d.changeable.Load()
	})
}

// empty reports whether there are no drafts. It is cheap.
func (ds *drafts) empty() bool {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	return len(ds.byNode) == 0
}

// visible returns the unpublished draft that a process finds under a name, and whether there is a finished file of that
// name, too. A changeable file that has been published is found by the cluster's entry.
func (ds *drafts) visible(at dentry, pid uint32) (d *draft, over bool) {
	type candidate struct {
		d       *draft
		over    bool
		writers []uint32
	}
	var list []candidate
	ds.mu.RLock()
	for _, d := range ds.byDentry[at] {
		if d.state.unpublished() && !d.pending && (d.id == 0 || !d.changeable.Load()) {
			list = append(list, candidate{d, d.replaces, slices.Clone(d.writers)})
		}
	}
	ds.mu.RUnlock()
	for _, c := range slices.Backward(list) {
		if !c.over || c.d.changeable.Load() || pid != 0 && c.d.fs.procs.Related(pid, c.writers) {
			return c.d, c.over
		}
	}
	return nil, false
}

// newIn lists the drafts of new names in a directory.
func (ds *drafts) newIn(dir eggs.InodeID) []*draft {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	if ds.unpublished == 0 {
		return nil
	}
	var list []*draft
	for at, here := range ds.byDentry {
		for _, d := range here {
			if at.dir == dir && d.isNew() {
				list = append(list, d)
				break
			}
		}
	}
	return list
}

// newOutside reports whether there are drafts of new names in other directories than these two.
func (ds *drafts) newOutside(a, b eggs.InodeID) bool {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	if ds.unpublished == 0 {
		return false
	}
	for at, here := range ds.byDentry {
		if at.dir != a && at.dir != b && slices.ContainsFunc(here, (*draft).isNew) {
			return true
		}
	}
	return false
}

// unlinkAll removes the name from all drafts of a dentry but keep, since it was removed or replaced.
func (ds *drafts) unlinkAll(at dentry, keep *draft) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	for _, d := range slices.Clone(ds.byDentry[at]) {
		if d != keep && !d.pending { // one that waits for its first OPEN gets the name after this
			ds.unlink(d)
		}
	}
}

// moved follows a rename of a finished file. A draft that would replace the file still does, under the new name.
// A changeable one that began during the rename may be the renamed file itself, and finds out later.
func (ds *drafts) moved(from, to dentry, before lockedDrafts) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	for _, d := range slices.Clone(ds.byDentry[to]) {
		if !d.pending && (!d.changeable.Load() || slices.Contains(before, d)) {
			ds.unlink(d)
		}
	}
	for _, d := range slices.Clone(ds.byDentry[from]) {
		if !d.pending {
			ds.move(d, to)
		}
	}
}

// exchanged follows an exchange of two names.
func (ds *drafts) exchanged(a, b dentry) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	atA, atB := slices.Clone(ds.byDentry[a]), slices.Clone(ds.byDentry[b])
	for _, d := range atA {
		ds.move(d, b)
	}
	for _, d := range atB {
		ds.move(d, a)
	}
}

func (ds *drafts) move(d *draft, to dentry) {
	ds.removeDentry(d)
	d.at = to
	ds.byDentry[to] = append(ds.byDentry[to], d)
}

// changeable lists the drafts of changeable files.
func (ds *drafts) changeable() (list []*draft) {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	for _, d := range ds.byNode {
		if d.changeable.Load() {
			list = append(list, d)
		}
	}
	return list
}

// changeableAt lists the drafts of changeable files that have these names.
func (ds *drafts) changeableAt(names []dentry) (list []*draft) {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	for _, at := range names {
		for _, d := range ds.byDentry[at] {
			if d.changeable.Load() {
				list = append(list, d)
			}
		}
	}
	return list
}
