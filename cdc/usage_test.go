package cdc

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// The CDC moves what directories have from one parent to another. Here the real shards also get the
// reports that upkeep sends, so that every test on them shows that in the end each directory knows exactly
// what is below it.

// changed lists the directories whose usage is not yet reported to their parents.
func (s *realShards) changed() (list []*wire.ChangedDir) {
	s.mu.Lock()
	ids := slices.Sorted(maps.Keys(s.shards))
	s.mu.Unlock()
	for _, id := range ids {
		a := s.query(&wire.ShardQuery{
			Shard: uint32(id), Query: &wire.ShardQuery_ListUsage{ListUsage: &wire.ListUsage{}},
		})
		list = append(list, a.GetListUsage().GetDirs()...)
	}
	return list
}

// sendReport reports what a directory had to the parent that it had then.
func (s *realShards) sendReport(d *wire.ChangedDir) error {
	_, err := s.change(d.Owner, &wire.Verb{Verb: &wire.Verb_ReportUsage{
		ReportUsage: &wire.ReportUsage{Dir: d.Owner, Child: d.Id, Usage: d.Usage},
	}})
	return err
}

// markReported records that the parent knows.
func (s *realShards) markReported(d *wire.ChangedDir) error {
	_, err := s.change(d.Id, &wire.Verb{Verb: &wire.Verb_UsageReported{
		UsageReported: &wire.UsageReported{Dir: d.Id, Stamp: d.Usage.Stamp},
	}})
	return err
}

// checkUsage reports until nothing is left to report, and fails unless every directory has then what a walk counts.
func (w *testCluster) checkUsage() {
	w.t.Helper()
	s, ok := w.shardSet.(*realShards)
	if !ok {
		return
	}
	for round := 0; ; round++ {
		list := s.changed()
		if len(list) == 0 {
			break
		}
		if round > 1000 {
			w.t.Fatalf("%d directories are reported forever", len(list))
		}
		for _, d := range list {
			require.NoError(w.t, s.sendReport(d))
			require.NoError(w.t, s.markReported(d))
		}
	}
	now := w.contents()
	for dir := range now.dirs {
		want := now.walk(dir)
		a := s.query(&wire.ShardQuery{
			Shard: uint32(eggs.InodeID(dir).Shard()),
			Query: &wire.ShardQuery_Stat{Stat: &wire.Stat{Ids: []uint64{dir}}},
		})
		got := a.GetStat().GetAttrs()[0].GetUsage()
		if got.GetFiles() != want.Files || got.GetDirectories() != want.Directories || got.GetBytes() != want.Bytes {
			w.t.Errorf("directory %x says that it has %v; a walk counts %v", dir, got, want)
		}
	}
	if faults := s.faults(); len(faults) > 0 {
		w.t.Errorf("broken: %v\n%s", faults, fmt.Sprint(now.dump()))
	}
}

// walk counts what is in a directory and below it.
func (m *namespace) walk(dir uint64) *wire.Usage {
	u := &wire.Usage{}
	d := m.dirs[dir]
	if d == nil {
		return u
	}
	for _, e := range d.edges {
		if !eggs.InodeID(e.target).IsDir() {
			u.Files++
			u.Bytes += e.size
			continue
		}
		below := m.walk(e.target)
		u.Files += below.Files
		u.Directories += below.Directories + 1
		u.Bytes += below.Bytes
	}
	return u
}

// onShards runs f on the real shards.
func onShards(t *testing.T, name string, f func(t *testing.T, w *testCluster, s *realShards)) {
	onBoth(t, name, func(t *testing.T, w *testCluster) {
		if s, ok := w.shardSet.(*realShards); ok {
			f(t, w, s)
		}
	})
}

// TestReportUnderMove: a directory is reported to its old parent when its move has asked that one what there is, and
// is off the list then. The new parent would never hear of it if the move did not put it on the list again.
func TestReportUnderMove(t *testing.T) {
	onShards(t, "report", func(t *testing.T, w *testCluster, s *realShards) {
		a, d := trees(w)
		w.checkInvariants()
		w.file(a, "g")
		first := w.sent
		w.before = func(n int, _ *wire.ShardRequest) error {
			if n-first == 2 {
				for _, x := range s.changed() {
					if err := errors.Join(s.sendReport(x), s.markReported(x)); err != nil {
						t.Error(err)
					}
				}
			}
			return nil
		}
		w.want(w.do(move(a, root, "a", d, "b")), eggs.Other)
		w.checkInvariants()
	})
}

// TestReportFromBeforeResurrection: a directory is removed and brought back, to the same parent, and then a report
// arrives of what was in it before.
func TestReportFromBeforeResurrection(t *testing.T) {
	onShards(t, "report", func(t *testing.T, w *testCluster, s *realShards) {
		a := w.mkdir(root, "a")
		w.file(a, "f")
		late := s.changed()
		if _, _, err := w.unlink(a, "f"); err != nil || len(late) != 1 {
			t.Fatal(err, late)
		}
		w.want(w.do(rmdir(root, "a", a)), eggs.Other)
		w.quiesce()
		w.want(w.do(resurrect(a, root, "a")), eggs.Other)
		require.NoError(t, s.sendReport(late[0]))
		w.checkInvariants()
	})
}
