package raftshard

import (
	"bytes"
	"cmp"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// A snapshot edge that owns a file counts in its directory, without its holes and the bytes that the name's next
// version shares (docs/adr/0077). apply_retained_sums.go passes the totals upwards.

const (
	// versionsPerScan bounds the snapshot edges that one ScanLinks counts. Each costs up to five reads and a write.
	versionsPerScan = 1024
	// extentsPerVersion is how many extents cost about as much to read as one such edge.
	extentsPerVersion = 32
)

// countsRetained reports whether all replicas count old versions: see knowsVersions.
func (a *apply) countsRetained() bool { return a.version() >= wire.RetainedVersion }

// recountLater has a snapshot edge counted at the end of the entry, when its next version is in place.
func (a *apply) recountLater(key []byte) {
	if a.countsRetained() {
		a.recounts = append(a.recounts, key)
	}
}

// flushRecounts precedes flush.
func (a *apply) flushRecounts() {
	slices.SortFunc(a.recounts, bytes.Compare)
	for _, key := range slices.CompactFunc(a.recounts, bytes.Equal) {
		a.recount(key, nil)
	}
}

// uncountVersion precedes the removal of a snapshot edge. The version before it gets another next one.
func (a *apply) uncountVersion(p *dirEntry, t eggs.Time) {
	if !a.countsRetained() {
		return
	}
	s, _ := load[SnapshotRecord](a.tx, snapshotKey(p.dir, p.hash, p.name, t))
	if s.GetTarget() == 0 {
		return
	}
	p.rec.Retained -= min(s.Retained, p.rec.Retained)
	switch before, at := a.beyondErased(p, t, true); {
	case before.GetOwned():
		a.recountLater(snapshotKey(p.dir, p.hash, p.name, at))
	case before.isHiddenMarker():
		a.recountBefore(p.dir, p.name, at)
	}
}

// recountBefore has the version counted again that precedes a time, or the deletion marker before that time.
func (a *apply) recountBefore(dir eggs.InodeID, name string, t eggs.Time) {
	p := &dirEntry{dir: dir, name: name, hash: eggs.NameHash(name)}
	s, at := a.beyondErased(p, t, true)
	if s != nil && s.Target == 0 {
		s, at = a.beyondErased(p, at, true)
	}
	if s.GetOwned() {
		a.recountLater(snapshotKey(dir, p.hash, name, at))
	}
}

// nextVersion returns the target that a name got after its snapshot edge of time t, or 0. It passes one marker, and
// erased versions. found is false if those are too many.
func (a *apply) nextVersion(p *dirEntry, t eggs.Time) (_ eggs.InodeID, found bool) {
	next, at := a.beyondErased(p, t+1, false)
	if next != nil && next.Target == 0 {
		next, _ = a.beyondErased(p, at+1, false)
	}
	if next != nil {
		return eggs.InodeID(next.Target), !next.isErased()
	}
	return eggs.InodeID(a.edge(p).GetTarget()), true
}

// recount updates what a snapshot edge counts, and returns how many extents it has read. If only another shard can
// tell, and compared is not its answer, the edge is listed for package usage.
func (a *apply) recount(key []byte, compared *wire.VersionPair) (extents int) {
	s, _ := load[SnapshotRecord](a.tx, key)
	if !s.GetOwned() && s.GetRetained() == 0 {
		return 0
	}
	dir, hash, name, t := splitSnapshotKey(key)
	p := dirEntry{dir: dir, rec: a.dirs.getInAnyVolume(a.tx, dir), name: string(name), hash: hash}
	file := eggs.InodeID(s.Target)
	next, found := a.nextVersion(&p, t)
	skipsHoles := a.version() >= wire.UncountedHolesVersion
	mayShare := next.Kind() == eggs.KindFile && next.Shard() == file.Shard()
	mayHaveHoles := skipsHoles && s.Size >= fileattr.MinHole
	var shared uint64 // or holes
	switch {
	case !s.Owned, dir.IsAnchor() && next == 0: // another edge counts it: a later one, or that of the last link
		shared = s.Size
	case s.Outlived, a.knowsBudgets() && awaitsDrop(a.tx, s): // a link counts once it is known to be the last name
		shared = s.Size
	case !found:
		return 0
	case !mayShare && !mayHaveHoles:
	case file.Shard() == a.m.shard:
		record := func(id eggs.InodeID) *FileRecord { return a.files.getInAnyVolume(a.tx, id) }
		shared, extents = uncountedBytes(a.tx, record, file, next, skipsHoles)
	case compared.GetFile() == s.Target && compared.GetNext() == uint64(next):
		shared = compared.Shared
	default:
		pair := &wire.VersionPair{Dir: uint64(dir), Name: p.name, Time: int64(t), File: s.Target, Next: uint64(next)}
		a.listRetainedWork(uncomparedKey(pair), pair)
		return 0
	}
	if n := s.Size - min(shared, s.Size); n != s.Retained && p.rec != nil {
		p.rec.Retained += n - s.Retained
		s.Retained = n
		a.tx.Set(key, encode(s))
		a.dirs.touch(a.tx, dir)
	}
	return extents
}

// uncountedBytes returns how many bytes of a file are in spans that next has too or, with skipsHoles, in holes. It also
// returns how many extents it has read.
func uncountedBytes(
	r statestore.Reader, record func(eggs.InodeID) *FileRecord, file, next eggs.InodeID, skipsHoles bool,
) (uncounted uint64, extents int) {
	var holes []byteRange
	if skipsHoles {
		holes = holesOf(file, record(file))
	}
	uncounted = bytesIn(holes, 0, maxFile)
	if next.Kind() != eggs.KindFile || next.Shard() != file.Shard() {
		return uncounted, 0
	}
	sorted := func(id eggs.InodeID) []extent {
		f := record(id)
		if f == nil || f.Nameless || !f.isShared() {
			return nil
		}
		all := extentsIn(r, id, f, 0, f.Size)
		slices.SortFunc(all, func(x, y extent) int {
			return cmp.Or(cmp.Compare(x.holder, y.holder), cmp.Compare(x.offset, y.offset), cmp.Compare(x.at, y.at))
		})
		extents += len(all)
		return all
	}
	kept := sorted(next)
	if len(kept) == 0 {
		return uncounted, 0
	}
	for _, x := range sorted(file) {
		from, to := x.offset, x.offset+x.size
		for len(kept) > 0 && kept[0].precedes(x) {
			kept = kept[1:]
		}
		for i := 0; i < len(kept) && kept[i].holder == x.holder && max(from, kept[i].offset) < to; i++ {
			if end := min(kept[i].offset+kept[i].size, to); end > from {
				start := max(from, kept[i].offset)
				uncounted += end - start - bytesIn(holes, x.at+start-x.offset, x.at+end-x.offset)
				from = end
			}
		}
	}
	return uncounted, extents
}

// precedes reports whether all spans of x come before those of y, by holder and offset.
func (x extent) precedes(y extent) bool {
	if x.holder != y.holder {
		return x.holder < y.holder
	}
	return x.offset+x.size <= y.offset
}

func uncomparedKey(v *wire.VersionPair) []byte { return key2(tableUncompared, v.File, v.Time) }

// countVersion takes the answer of the shard that has a version's file.
func (a *apply) countVersion(v *wire.VersionPair) (*wire.Result, error) {
	if listed, ok := load[wire.VersionPair](a.tx, uncomparedKey(v)); ok {
		a.unlistRetainedWork(uncomparedKey(v))
		a.recount(snapshotKey(eggs.InodeID(listed.Dir), eggs.NameHash(listed.Name), listed.Name, eggs.Time(v.Time)), v)
	}
	return nil, nil
}

// scanVersions counts the next snapshot edges, for the sake of those from earlier protocols. It returns the key at
// which to go on, or nil.
func (a *apply) scanVersions(from []byte) (next []byte) {
	var keys [][]byte
	a.tx.Scan(from, []byte{tableSnapshot + 1}, false, func(k, _ []byte) bool {
		keys = append(keys, bytes.Clone(k))
		return len(keys) <= versionsPerScan
	})
	budget := versionsPerScan
	for _, key := range keys {
		if budget <= 0 {
			return key
		}
		budget -= 1 + a.recount(key, nil)/extentsPerVersion
	}
	return nil
}
