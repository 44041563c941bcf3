package usage_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/usage"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// fakeShards has what the shards know of volumes, and counts the requests.
type fakeShards struct {
	mu      sync.Mutex
	roots   map[uint64]*wire.VolumeStatus
	owners  map[uint64]uint64 // of all directories
	names   map[uint64]string
	stored  [eggs.Shards]map[uint64]uint64
	indexes map[eggs.ShardID]uint64
	down    map[eggs.ShardID]bool

	queries, reports int
}

func newFakeShards() *fakeShards {
	f := &fakeShards{
		roots: map[uint64]*wire.VolumeStatus{}, owners: map[uint64]uint64{}, names: map[uint64]string{},
		indexes: map[eggs.ShardID]uint64{}, down: map[eggs.ShardID]bool{},
	}
	for s := range f.stored {
		f.stored[s], f.indexes[eggs.ShardID(s)] = map[uint64]uint64{}, 0
	}
	return f
}

// mkdir makes a directory in a shard.
func (f *fakeShards) mkdir(shard eggs.ShardID, owner uint64, name string) uint64 {
	id := uint64(eggs.MakeInodeID(eggs.KindDirectory, uint64(len(f.owners)+1)<<32))
	for eggs.ShardOf(id) != shard {
		id++
	}
	f.owners[id], f.names[id] = owner, name
	f.indexes[shard]++
	return id
}

func (f *fakeShards) makeVolume(shard eggs.ShardID, owner uint64, name string) *wire.VolumeStatus {
	v := &wire.VolumeStatus{Id: f.mkdir(shard, owner, name), Owner: owner}
	f.roots[v.Id] = v
	return v
}

func (f *fakeShards) store(shard eggs.ShardID, v *wire.VolumeStatus, bytes uint64) {
	f.stored[shard][v.Id] = bytes
	f.indexes[shard]++
}

func (f *fakeShards) accountant() *usage.Accountant {
	return usage.NewAccountant(usage.AccountantConfig{
		Client: f, Volumes: func() []uint64 { return slices.Sorted(maps.Keys(f.roots)) },
		Indexes: func(context.Context) map[eggs.ShardID]uint64 {
			indexes := maps.Clone(f.indexes)
			maps.DeleteFunc(indexes, func(s eggs.ShardID, _ uint64) bool { return f.down[s] })
			return indexes
		},
	})
}

func (f *fakeShards) Shard(_ context.Context, shard eggs.ShardID, verbs ...*wire.Verb) (*wire.ShardReply, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reports++
	for _, v := range verbs {
		f.roots[v.GetReportStored().Volume].Stored = v.GetReportStored().Bytes
	}
	f.indexes[shard]++
	return &wire.ShardReply{}, nil
}

func (f *fakeShards) Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	if f.down[eggs.ShardID(q.Shard)] {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.queries++
	if dir := q.GetReadDir().GetDir(); dir != 0 {
		page := &wire.Entries{Owner: f.owners[dir], End: true}
		for id, owner := range f.owners {
			if owner == dir {
				page.Entries = append(page.Entries, &wire.Entry{Name: f.names[id], Target: id})
			}
		}
		return &wire.ShardAnswer{Answer: &wire.ShardAnswer_ReadDir{ReadDir: page}}, nil
	}
	if ids := q.GetStatVolumes().GetIds(); ids != nil {
		list := &wire.VolumeList{}
		for _, id := range ids {
			v := f.roots[id]
			list.Volumes = append(list.Volumes,
				&wire.VolumeStatus{Id: id, Owner: v.Owner, Stored: v.Stored, MaxStored: v.MaxStored})
		}
		return &wire.ShardAnswer{Answer: &wire.ShardAnswer_StatVolumes{StatVolumes: list}}, nil
	}
	out := &wire.StoredBytes{}
	for id, bytes := range f.stored[q.Shard] {
		out.Volumes, out.Bytes = append(out.Volumes, id), append(out.Bytes, bytes)
	}
	return &wire.ShardAnswer{Answer: &wire.ShardAnswer_ListStored{ListStored: out}}, nil
}

// expectRound runs a round, and checks its numbers of requests.
func (f *fakeShards) expectRound(t *testing.T, a *usage.Accountant, what string, queries, reports int) {
	t.Helper()
	f.queries, f.reports = 0, 0
	require.NoError(t, a.Round(t.Context()))
	if f.queries != queries || f.reports != reports {
		t.Errorf("%s: %d queries and %d reports, want %d and %d", what, f.queries, f.reports, queries, reports)
	}
}

const clusterRoot = uint64(eggs.Root)

// TestAccountantRequests: only shards that have changed are queried, and only totals that have changed are reported, in
// one request for each shard.
func TestAccountantRequests(t *testing.T) {
	f := newFakeShards()
	a := f.accountant()
	f.expectRound(t, a, "without volumes", 0, 0)
	ann, bob := f.makeVolume(5, clusterRoot, "ann"), f.makeVolume(5, clusterRoot, "bob")
	f.store(1, ann, 10)
	f.store(2, ann, 20)
	f.store(2, bob, 7)
	f.expectRound(t, a, "the first round", eggs.Shards+2, 1)
	if ann.Stored != 30 || bob.Stored != 7 {
		t.Errorf("the totals are %d and %d", ann.Stored, bob.Stored)
	}
	f.expectRound(t, a, "the report has changed its shard", 2, 0)
	f.expectRound(t, a, "idle", 0, 0)
	f.store(2, bob, 7)
	f.expectRound(t, a, "a change that leaves the totals", 1, 0)
	f.store(2, ann, 0)
	f.expectRound(t, a, "a removal", 1, 1)
	if ann.Stored != 10 {
		t.Errorf("the total is %d after a removal", ann.Stored)
	}
	delete(f.roots, ann.Id)
	f.expectRound(t, a, "a volume is removed", 2, 0)
	if all := a.Volumes(); len(all) != 1 || all[0].Id != bob.Id {
		t.Errorf("the volumes are %v", all)
	}
}

// TestAccountantSilentShard: a shard that does not answer keeps its part of a total, also for a new leader that has
// never heard it. The total can still grow.
func TestAccountantSilentShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeShards()
		a, v := f.accountant(), f.makeVolume(5, clusterRoot, "ann")
		expect := func(what string, inShard2, want uint64) {
			t.Helper()
			f.store(2, v, inShard2)
			if err := a.Round(t.Context()); (err != nil) != f.down[1] || v.Stored != want {
				t.Errorf("%s: the total is %d, want %d: %v", what, v.Stored, want, err)
			}
		}
		f.store(1, v, 100)
		expect("all answer", 20, 120)
		f.down[1] = true
		expect("a shard is down", 10, 110)
		a = f.accountant()
		expect("a new leader has not heard it", 5, 110)
		expect("the others alone exceed the total", 300, 300)
		f.down[1] = false
		expect("it is back", 5, 105)
	})
}

// TestAccountantSummary: the status of the most volumes that a cluster can have is small, and shows the fullest first.
func TestAccountantSummary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeShards()
		parent := f.mkdir(1, clusterRoot, "tenants")
		for i := range wire.MaxVolumes {
			v := f.makeVolume(eggs.ShardID(i), parent, fmt.Sprint("v", i))
			v.MaxStored = wire.MaxVolumes
			f.store(3, v, uint64(i))
		}
		a := f.accountant()
		f.expectRound(t, a, "each ancestor is listed once", 2*eggs.Shards+2, eggs.Shards)
		s := a.Summary()
		if s.Count != wire.MaxVolumes || s.NearLimit != 500 || len(s.Volumes) != 20 ||
			string(s.Volumes[0].Path) != "/tenants/v4999" || len(a.Volumes()) != wire.MaxVolumes {
			t.Errorf("the summary is %v", s)
		}
	})
}

// TestAccountantPaths: a path follows the rename of an ancestor, costs nothing while idle, and is bounded.
func TestAccountantPaths(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeShards()
		parent := f.mkdir(1, clusterRoot, "old")
		a, v := f.accountant(), f.makeVolume(5, parent, "ann")
		expect := func(want string) {
			t.Helper()
			require.NoError(t, a.Round(t.Context()))
			if got := string(a.Volumes()[0].Path); got != want {
				t.Errorf("the path is %q, want %q", got, want)
			}
		}
		expect("/old/ann")
		time.Sleep(time.Hour)
		f.expectRound(t, a, "idle", 0, 0)
		f.names[parent] = "new"
		f.indexes[eggs.Root.Shard()]++
		expect("/new/ann")

		long := strings.Repeat("x", 255)
		v.Owner = f.mkdir(2, f.mkdir(3, parent, long), long)
		f.owners[v.Id] = v.Owner
		f.indexes[5]++
		expect("..." + long[:249] + "/" + long + "/ann")
	})
}
