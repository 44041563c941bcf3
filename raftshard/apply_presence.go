package raftshard

import (
	"math"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// An edge is present at the pinned epochs that began during its life, which ends with the name's next edge. A file is
// destroyed with the edge that owns it, so that edge also has the presences of the file's earlier edges. Whether a
// snapshot retains a presence depends on the ancestors of its directory, which package retention finds out.

// maxPresences bounds those of an edge, at 20 bytes each. The oldest ones then merge into one in any directory.
const maxPresences = 32

// notEnded is the end of a current edge.
const notEnded = math.MaxInt64

// presencesOf returns those of an edge in dir that lived in the time [from, to), and has the stored ones.
func (e *EpochsRecord) presencesOf(stored []*wire.Presence, dir eggs.InodeID, from, to int64) (all []*wire.Presence) {
	for _, p := range stored {
		all = e.appendPresence(all, p.Dir, p.First, p.Last)
	}
	if first, last, any := e.pinnedDuring(from, to); any {
		all = e.appendPresence(all, uint64(dir), first, last)
	}
	if extra := len(all) - maxPresences; extra > 0 {
		all[extra] = &wire.Presence{First: all[0].First, Last: all[extra].Last}
		all = all[extra:]
	}
	return all
}

// appendPresence appends the pinned part of a presence. It extends the last one, if no pinned epoch lies in between.
func (e *EpochsRecord) appendPresence(all []*wire.Presence, dir, first, last uint64) []*wire.Presence {
	first, last, any := e.pinnedIn(first, last)
	if !any {
		return all
	}
	if n := len(all); n > 0 && all[n-1].Dir == dir {
		if _, _, gap := e.pinnedIn(all[n-1].Last+1, first-1); !gap {
			all[n-1].Last = max(all[n-1].Last, last)
			return all
		}
	}
	return append(all, &wire.Presence{Dir: dir, First: first, Last: last})
}

func wirePresences(stored []*PresenceRecord) (all []*wire.Presence) {
	for _, p := range stored {
		all = append(all, &wire.Presence{Dir: p.Dir, First: p.First, Last: p.Last})
	}
	return all
}

func storedPresences(all []*wire.Presence) (stored []*PresenceRecord) {
	for _, p := range all {
		stored = append(stored, &PresenceRecord{Dir: p.Dir, First: p.First, Last: p.Last})
	}
	return stored
}

// isReachable reports whether a snapshot can lead to the edges of a directory. It can reach those of an anchor only
// through a stub.
func isReachable(id eggs.InodeID, d *DirectoryRecord) bool {
	return !id.IsAnchor() || d.stubs()+d.Frozen > 0
}

// directoryPresences returns the parents that a directory had at the pinned epochs.
func (e *EpochsRecord) directoryPresences(r statestore.Reader, id eggs.InodeID, d *DirectoryRecord) []*wire.Presence {
	var all []*wire.Presence
	add := func(d *DirectoryRecord, last uint64) {
		if d.Owner != 0 {
			all = e.appendPresence(all, d.Owner, d.Epoch+1, last)
		}
	}
	if d.Saved {
		r.Scan(key1(tableSaved, id), after(key1(tableSaved, id)), false, func(k, v []byte) bool {
			if old := (&DirectoryRecord{}); old.UnmarshalVT(v) == nil {
				add(old, u64(k[9:]))
			}
			return true
		})
	}
	add(d, e.Current)
	return all
}

// handedOver returns the presences for the next edge that owns the target of a current edge.
func (a *apply) handedOver(p *dirEntry, e *EdgeRecord) []*wire.Presence {
	if eggs.InodeID(e.Target).IsDir() { // its record knows its parents
		return nil
	}
	return a.epochs.presencesOf(wirePresences(e.Presences), p.dir, e.Time, notEnded)
}

// snapshotPresences returns those of the snapshot edge of time t, or of the current edge of that time.
func (a *apply) snapshotPresences(p *dirEntry, s *SnapshotRecord, t int64) []*wire.Presence {
	if len(a.epochs.Pinned) == 0 || s.Target == 0 || !isReachable(p.dir, p.rec) {
		return nil
	}
	return a.epochs.presencesOf(wirePresences(s.Presences), p.dir, t, a.endOf(p, eggs.Time(t)))
}

// endOf returns when the edge of time t ended.
func (a *apply) endOf(p *dirEntry, t eggs.Time) int64 {
	if _, at := a.neighbour(p, t+1, false); at != 0 {
		return int64(at)
	}
	if e := a.edge(p); e.GetTime() > int64(t) {
		return e.Time
	}
	return notEnded
}

// clears reports whether a record with these presences may be removed. It records the clearance for readers.
func (a *apply) clears(c *wire.Clearance, presences []*wire.Presence) bool {
	for _, p := range presences {
		if p.Last > c.GetEpoch() {
			return false
		}
	}
	if len(presences) > 0 && c.Removals > a.epochs.Removals {
		a.changeEpochs().Removals = c.Removals
	}
	return true
}

// mayBeRetained is the reason for which a removal without enough clearance is refused.
const mayBeRetained = "a named snapshot may retain it"

// checkClearance fails with Conflict unless the edge of time t may be removed.
func (a *apply) checkClearance(p *dirEntry, s *SnapshotRecord, t int64, c *wire.Clearance) error {
	if !a.clears(c, a.snapshotPresences(p, s, t)) {
		return p.fail(eggs.Conflict, mayBeRetained)
	}
	return nil
}

// endsPresent reports whether the snapshot edge at t has to leave a marker, because the edge before it would otherwise
// seem to have lasted longer, and might appear in named snapshots. Thinning leaves none: the version that stays stands
// for the others of its minute or hour, and the collector has checked that no snapshot retains those.
func (a *apply) endsPresent(p *dirEntry, t eggs.Time, s *SnapshotRecord) bool {
	if len(a.epochs.Pinned) == 0 || s.Interim {
		return false
	}
	before, _ := a.neighbour(p, t, true)
	if before.GetTarget() == 0 {
		return false
	}
	minute := func(t eggs.Time) eggs.Time { return t / eggs.Time(eggs.ThinTo) }
	return !before.Thin || !s.Thin || minute(t) != minute(eggs.Time(a.endOf(p, t)))
}
