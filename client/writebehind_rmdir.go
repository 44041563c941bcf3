package client

import (
	"context"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/lease"
	"eggsfs/wire"
)

// tryRmdir defers the removal of a directory that the cache shows as empty, and in which nobody writes a file. It is
// one verb, so a recall can flush it whatever waits at the coordinator. b may be nil.
func (b *writeBehind) tryRmdir(ctx context.Context, v *wire.Verb) (deferred bool, err error) {
	m := v.GetUnlink()
	dir, target := eggs.InodeID(m.Dir), eggs.InodeID(m.Target)
	if b == nil || b.c.registrations.Uses(target) || !b.leaseAlone(ctx, b.holder.Load(), target) {
		return false, nil
	}
	var after *Attr
	return applyLocally(ctx, b, dir, func(h *holder) (*lease.LocalChange[Attr], lease.State) {
		if !h.mayRemove(target) {
			return nil, lease.Hit
		}
		return cacheOf(h).ApplyLocally(m.Dir, []string{m.Name}, func(now []lease.Entry[Attr], d Attr) *plan {
			if now[0].Target != m.Target {
				return nil
			}
			now[0], after = lease.Entry[Attr]{Name: m.Name, Hash: now[0].Hash}, touchTimes(d)
			after.Links -= min(after.Links, 1)
			return &plan{Names: now, Attr: after}
		})
	}, func(local *localChange) {
		cacheOf(local.holder).Recall([]uint64{m.Target}) // a later read of it waits for the removal
		m.DirTime = int64(after.Ctime)
		v := b.c.withActor(ctx, v)
		b.add(&pendingOp{
			what: "rmdir " + m.Name, dir: dir, file: target, local: local, name: m.Name, unlink: v,
			run: b.commitAlone, verbs: oneVerb(v), users: usersOf(ctx),
		}, lease.Touch{Inode: m.Dir, Name: m.Name}, lease.Touch{Inode: m.Target})
	})
}

// mayRemove reports whether a directory is leased exclusively, is empty, and is not the root of a volume.
func (h *holder) mayRemove(dir eggs.InodeID) bool {
	entries, end, listed, _ := cacheOf(h).List(uint64(dir), 0, 1)
	a, known, _ := cacheOf(h).Attr(uint64(dir))
	isEmpty := listed != lease.Miss && len(entries) == 0 && end
	return isEmpty && known != lease.Miss && a.Volume != dir && cacheOf(h).CanApplyLocally(uint64(dir))
}

// leaseWalked is called when a change in dir needs an exclusive lease. If that happens repeatedly during a walk, as in
// rm -r, it requests exclusive leases for the directories of that shard which the walk enters next, in one query. It
// reports whether dir has got one.
func (h *holder) leaseWalked(ctx context.Context, dir eggs.InodeID) bool {
	if !h.c.shardsRemoveDirs() || cacheOf(h).CanApplyLocally(uint64(dir)) {
		return false
	}
	var wanted []uint64
	seen := map[eggs.InodeID]bool{}
	var visit func(eggs.InodeID)
	visit = func(id eggs.InodeID) {
		if seen[id] || len(wanted) == dirsPerQuery || len(seen) == maxWindow || id.Shard() != dir.Shard() {
			return
		}
		seen[id] = true
		list, _, state, _ := cacheOf(h).List(uint64(id), 0, lease.MaxBatch)
		if state != lease.Miss && !cacheOf(h).CanApplyLocally(uint64(id)) {
			wanted = append(wanted, uint64(id))
		}
		for _, below := range h.unlisted(subdirsOf(list), nil) {
			visit(below)
		}
	}
	for _, id := range h.noteChanged(dir) {
		visit(id)
	}
	if len(wanted) < 2 {
		return false
	}
	h.leaseDirsOf(ctx, dir.Shard(), wanted, true)
	return cacheOf(h).CanApplyLocally(uint64(dir))
}

// noteChanged returns the listed directories from dir upwards, if a walk has just changed another directory too.
func (h *holder) noteChanged(dir eggs.InodeID) (path []eggs.InodeID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	w := &h.walk
	isRepeated := time.Since(w.changed) < walkGap && time.Since(w.last) < walkGap
	if w.changed = time.Now(); !isRepeated {
		return nil
	}
	return w.pathFrom(dir)
}
