package raftshard

import (
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/lease"
	"eggsfs/wire"
)

// queryHolder returns the lease holder that sent a query, or 0.
func queryHolder(q *wire.ShardQuery) uint64 { return max(q.Holder, q.GetBrowse().GetHolder()) }

// queriedDirs lists the directories whose current state, or whose removed entries, a query reads.
func queriedDirs(q *wire.ShardQuery, now eggs.Time) (dirs []uint64) {
	add := func(id uint64) {
		if eggs.InodeID(id).IsDir() {
			dirs = append(dirs, id)
		}
	}
	if queriedEpoch(q) != 0 || q.GetStat().GetPresences() { // no pending change affects the answer
		return nil
	}
	switch x := q.Query.(type) {
	case *wire.ShardQuery_Browse:
		add(x.Browse.GetDir())
	case *wire.ShardQuery_Lookup:
		if !isSnapshotTime(x.Lookup.GetAt(), now) {
			add(x.Lookup.GetDir())
		}
	case *wire.ShardQuery_ReadDir:
		if !isSnapshotTime(x.ReadDir.GetAt(), now) {
			add(x.ReadDir.GetDir())
		}
	case *wire.ShardQuery_ListSnapshots:
		add(x.ListSnapshots.GetDir())
	case *wire.ShardQuery_Stat:
		for _, id := range x.Stat.GetIds() {
			add(id)
		}
	}
	return dirs
}

// queriedFiles lists the files whose current attributes a query reads by id.
func queriedFiles(q *wire.ShardQuery) []uint64 {
	v := q.GetStat()
	if v == nil || v.At != 0 || v.Epoch != 0 || v.Presences {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(v.Ids), func(id uint64) bool { return eggs.InodeID(id).IsDir() })
}

// home returns wire.Attr.home. Whatever changes it recalls the file or its name.
func (f *FileRecord) home(id eggs.InodeID) uint64 {
	failsIfCurrent := f.GetSuccession().GetSuccessor() != 0 // also if it has been restored
	if failsIfCurrent || f.GetAnchor() != 0 || eggs.InodeID(f.GetFirstDir()).Shard() != id.Shard() {
		return 0
	}
	return f.GetFirstDir()
}

// homesOf lists the directories under whose leases changes of the files' attributes may be pending.
func (s *Shard) homesOf(files []uint64) (dirs []uint64) {
	if len(files) == 0 || len(files) > maxStat || len(*s.machine.behind.Load()) == 0 {
		return nil
	}
	view := s.group.Local()
	defer view.Close()
	for _, id := range files {
		f, _ := load[FileRecord](view, key1(tableFile, id))
		if home := f.home(eggs.InodeID(id)); home != 0 {
			dirs = append(dirs, home)
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// isSnapshotTime reports whether a query for a time reads a snapshot, which has the changes committed by then.
func isSnapshotTime(at int64, now eggs.Time) bool { return at != 0 && at < int64(now) }

// leaseQuery is a query that has waited for the exclusive leases of others.
type leaseQuery struct {
	*lease.Reading
	table *leaseTable
	dirs  []uint64
}

// beginQuery waits for the exclusive leases of others. It returns nil where nothing was ever leased. The caller must
// end what it returns when it has read the state.
func (s *Shard) beginQuery(ctx context.Context, q *wire.ShardQuery) (*leaseQuery, error) {
	if !s.machine.leased.Load() {
		return nil, nil
	}
	dirs := slices.DeleteFunc(queriedDirs(q, s.clock()), s.scopeOf(q.Confinement).excludes)
	files := queriedFiles(q)
	if len(dirs)+len(files) == 0 {
		return nil, nil
	}
	t, err := s.leaseTable(ctx)
	if err != nil {
		return nil, err
	}
	dirs = append(dirs, slices.DeleteFunc(s.homesOf(files), s.scopeOf(q.Confinement).excludes)...)
	r := &leaseQuery{t.Read(queryHolder(q), dirs), t, dirs}
	if len(dirs) == 0 { // only the term has to be confirmed
		return r, nil
	}
	if err := r.Wait(ctx); err != nil {
		r.End()
		return nil, waitError(err)
	}
	return r, nil
}

// hides reports whether a client has an exclusive lease of a directory. Then its attributes are left out of the entry
// of its name, and whoever needs them asks for the directory itself.
func (a *query) hides(id eggs.InodeID) bool {
	t := a.s.leases.Load()
	return id.IsDir() && a.past == nil && t != nil && t.Exclusive(uint64(id))
}

// noteUnsent notes whether a file that was asked for by its id may be unknown, or different, as its creator still has
// pending write-behind changes.
func (a *query) noteUnsent(id eggs.InodeID, at *wire.Attr) {
	if id.IsDir() || a.past != nil || at.GetAnchor() != 0 { // write-behind defers no change of a file with hard links
		return
	}
	if a.reading != nil && !at.GetTransient() && slices.Contains(a.reading.dirs, at.GetHome()) {
		return
	}
	if at == nil || at.Transient || eggs.Time(at.Ctime) > a.now-maxCtimeLag-eggs.Time(lease.BirthTime) {
		a.maybeUnsent = true
	}
}

// readyLeases returns the table of leases, unless holders of an earlier leader are still waited for.
func (s *Shard) readyLeases() *leaseTable {
	if t := s.leases.Load(); t != nil && t.Settled() {
		return t
	}
	return nil
}

// beginUnknown is beginQuery for a query that may read any directory, or a file whose directory is unknown. It returns
// nil when there is nothing to wait for, and was nothing when readyLeases returned before.
func (s *Shard) beginUnknown(ctx context.Context, q *wire.ShardQuery, before *leaseTable) (*leaseQuery, error) {
	if !s.machine.leased.Load() {
		return nil, nil
	}
	t, err := s.leaseTable(ctx)
	if err != nil {
		return nil, err
	}
	dirs := slices.DeleteFunc(t.Exclusives(queryHolder(q)), s.scopeOf(q.Confinement).excludes)
	if len(dirs) == 0 && t == before {
		return nil, nil
	}
	r := &leaseQuery{t.Read(queryHolder(q), dirs), t, dirs}
	if err := r.Wait(ctx); err != nil {
		r.End()
		return nil, waitError(err)
	}
	return r, nil
}

// FlushHolders returns when this shard has all changes that write-behind clients had acknowledged before the call. Call
// it before reading the whole state.
func (s *Shard) FlushHolders(ctx context.Context) (err error) {
	if caught := s.stopOnPanic(func() { err = s.flushHolders(ctx) }); caught != nil {
		return caught
	}
	return err
}

func (s *Shard) flushHolders(ctx context.Context) error {
	r, err := s.beginUnknown(ctx, &wire.ShardQuery{}, nil)
	if r != nil {
		r.End()
	}
	return err
}
