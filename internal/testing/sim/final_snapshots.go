package sim

import (
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/raftshard"
)

// outliveTree lets the collector thin out versions, removes some snapshots and then the whole tree. The other snapshots
// must be intact (61), and the collector must leave nothing else (41). Finally it removes those too.
func (w *World) outliveTree() {
	c := w.client(902)
	defer c.Close()
	calls := w.createdSnapshots()
	for _, n := range w.nodes {
		n.startMaintenanceEvery(emptyInterval, false)
		defer n.stopMaintenance()
	}
	backoff.Sleep(w.ctx, 2*emptyInterval)
	remove := func(call *snapshotCall) {
		if err := c.RemoveSnapshot(w.ctx, w.named(call)); err != nil && !w.over() {
			w.fault(41, "the snapshot %s can't be removed: %v", call.name, err)
		}
	}
	read := func(call *snapshotCall) {
		if !c.readSnapshot(call, c.InSnapshot(w.named(call))) && w.listed(call) && !w.over() {
			w.fault(61, "the snapshot %s is unavailable", call.name)
		}
	}
	for _, call := range calls {
		if w.listed(call) && c.to(3) == 0 {
			remove(call)
		} else if w.listed(call) {
			read(call) // surplus needs its instant
		}
	}
	c.clear(eggs.Root, true)
	w.awaitCollection(c, func() []string { return w.surplus(calls) })
	for _, call := range calls {
		read(call)
	}
	for _, call := range calls {
		if w.listed(call) {
			remove(call)
		}
	}
}

// needed is what the listed snapshots contain.
type needed struct {
	epochs  []uint64
	names   map[place][]int64 // the times of their edges
	inodes  map[uint64]bool   // including stubs
	anchors map[uint64]bool   // of these files, including restored links
}

func (w *World) needed(calls []*snapshotCall) *needed {
	n := &needed{names: map[place][]int64{}, inodes: map[uint64]bool{}, anchors: map[uint64]bool{}}
	j := w.snapshots.journal
	for _, call := range calls {
		s, _, listed := j.snapshot(call.name)
		if !listed {
			continue
		}
		n.epochs, n.inodes[s.Root] = append(n.epochs, s.Epoch), true
		j.mu.Lock()
		j.walk(eggs.InodeID(s.Root), call.instants[0], func(at place, e *raftshard.EdgeRecord) {
			n.names[at], n.inodes[e.Target] = append(n.names[at], e.Time), true
			f := j.files[eggs.InodeID(e.Target)].at(w.now())
			n.anchors[f.GetAnchor()], n.anchors[f.GetStub().GetAnchor()] = true, true
		})
		j.mu.Unlock()
	}
	delete(n.anchors, 0)
	w.addRelinked(n.anchors)
	slices.Sort(n.epochs)
	n.epochs = slices.Compact(n.epochs)
	return n
}

// addRelinked completes a set of anchors. A link that was removed, undeleted and linked again belongs to two: it keeps
// the first one reachable, and hands its presences to the stub of the second.
func (w *World) addRelinked(anchors map[uint64]bool) {
	j := w.snapshots.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	for size := -1; size != len(anchors); {
		size = len(anchors)
		for _, history := range j.files {
			f := history.at(w.now())
			first, second := f.GetStub().GetAnchor(), f.GetAnchor()
			if first != 0 && second != 0 && (anchors[first] || anchors[second]) {
				anchors[first], anchors[second] = true, true
			}
		}
	}
}

// hasFile reports whether the snapshots may retain a file. The first stub of a file takes over its presences. The
// versions of a file with hard links may stay while any of its names does.
func (n *needed) hasFile(id uint64, f *raftshard.FileRecord) bool {
	return n.inodes[id] || n.anchors[f.GetAnchor()] || n.anchors[f.GetStub().GetAnchor()]
}

// surplus lists what no listed snapshot needs, after everything has been removed. A directory may also stay for the
// edge that owns a retained file, or for the name of a directory that stays.
func (w *World) surplus(calls []*snapshotCall) (all []string) {
	n, j := w.needed(calls), w.snapshots.journal
	for _, g := range w.all() {
		if g.id == eggs.CDCGroup {
			continue
		}
		r, holders := g.now(), map[eggs.InodeID]bool{}
		add := func(k []byte, v any) { all = append(all, fmt.Sprintf("%s in group %v (%v)", printKey(k), g.id, v)) }
		j.mu.Lock()
		each(r, 's', func(k, v []byte) {
			e, at := record[raftshard.SnapshotRecord](v), place{eggs.InodeID(u64(k[1:])), string(k[17 : len(k)-9])}
			target := eggs.InodeID(e.Target)
			holders[at.dir] = holders[at.dir] || target != 0
			switch {
			case target == 0 || slices.Contains(n.names[at], int64(u64(k[len(k)-8:]))):
			case e.Owned && n.hasFile(e.Target, j.files[target].at(w.now()).FileRecord):
			case j.dirs[target].at(w.now()) == nil:
				add(k, e)
			}
		})
		j.mu.Unlock()
		each(r, 'f', func(k, v []byte) {
			if f := record[raftshard.FileRecord](v); !f.Nameless && !n.hasFile(u64(k[1:]), f) {
				add(k, f)
			}
		})
		each(r, 'd', func(k, v []byte) {
			id, d := eggs.InodeID(u64(k[1:])), record[raftshard.DirectoryRecord](v)
			if id != eggs.Root && d.Owner == 0 && !holders[id] && !n.inodes[uint64(id)] && !n.anchors[uint64(id)] {
				add(k, d)
			}
		})
		all = append(all, surplusOfEpochs(g.id, r, n.epochs)...)
	}
	return all
}

// surplusOfEpochs lists what a shard keeps for other epochs than these.
func surplusOfEpochs(g eggs.GroupID, r keys, epochs []uint64) (all []string) {
	if e := stored[raftshard.EpochsRecord](r, []byte{'P'}); !slices.Equal(e.GetPinned(), epochs) ||
		len(e.GetUnpinned()) > 0 {
		all = append(all, fmt.Sprintf("the epochs of group %v (%v), where snapshots pin %v", g, e, epochs))
	}
	each(r, 'a', func(k, v []byte) {
		var since uint64
		if eggs.InodeID(u64(k[1:])).IsDir() {
			since = record[raftshard.DirectoryRecord](v).Epoch
		} else {
			since = record[raftshard.FileRecord](v).Epoch
		}
		if !slices.ContainsFunc(epochs, func(e uint64) bool { return since < e && e <= u64(k[9:]) }) {
			all = append(all, fmt.Sprintf("the saved record %s in group %v", printKey(k), g))
		}
	})
	each(r, 'c', func(k, _ []byte) {
		if !slices.Contains(epochs, u64(k[1:])) {
			all = append(all, fmt.Sprintf("the index key %s in group %v", printKey(k), g))
		}
	})
	return all
}
