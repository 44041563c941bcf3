package statestore

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// unsizedStream returns the stream of a group after so many entries, and the hash of its state.
func unsizedStream(t *testing.T, entries uint64) (meta *raft.SnapshotMeta, stream []byte, hash uint32) {
	t.Helper()
	s := openTestStore(t, Options{})
	defer s.Close()
	g := openTestGroup(t, s, 5)
	g.ApplyBatch(putLogs(1, entries))
	g.DeferSnapshots()
	_, r, err := g.Open(snapshotLive)
	require.NoError(t, err)
	defer r.Close()
	meta, err = r.(*DeferredSnapshot).BeginUnsized()
	require.NoError(t, err)
	stream, err = io.ReadAll(r)
	require.NoError(t, err)
	return meta, stream, g.Hash()
}

// installTables stages a stream, and installs it as raft does.
func installTables(to *Group, meta *raft.SnapshotMeta, stream []byte) error {
	to.store.tableBytes = 16 << 10
	staged, err := to.Stage(bytes.NewReader(stream))
	if err != nil {
		return err
	}
	defer staged.Discard()
	sink, _ := to.Create(meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, nil)
	if _, err := sink.Write(staged.Receipt()); err != nil {
		return err
	}
	if err := sink.Close(); err != nil {
		return err
	}
	_, r, err := to.Open(sink.ID())
	if err != nil {
		return err
	}
	return to.Restore(r)
}

// oldReplica gives group 5 and its neighbours a state, with keys that no snapshot of the tests has.
func oldReplica(t *testing.T, s *Store) (to *Group, neighbours uint32) {
	t.Helper()
	for _, id := range []eggs.GroupID{4, 6} {
		g := openTestGroup(t, s, id)
		g.ApplyBatch(putLogs(1, 50))
		neighbours = g.Hash()
	}
	to = openTestGroup(t, s, 5)
	logs := putLogs(5001, 5300)
	for i, l := range logs {
		l.Index = uint64(i + 1)
	}
	to.ApplyBatch(logs)
	require.NoError(t, s.Flush())
	return to, neighbours
}

func checkNoneStaged(t *testing.T, s *Store) {
	t.Helper()
	if files, _ := s.fs.List(s.installDir()); len(files) != 0 {
		t.Errorf("left behind: %v", files)
	}
}

// Tables replace all keys of the group, without being written again. A view that is open keeps the old state: an excise
// would empty it silently, and a backup would be made of it.
func TestTablesReplaceState(t *testing.T) {
	meta, stream, want := unsizedStream(t, 2000)
	for _, withView := range []bool{false, true} {
		s := openTestStore(t, Options{})
		to, _ := oldReplica(t, s)
		old, written := to.Hash(), s.Written()
		view := to.View()
		if !withView {
			view.Close()
		}
		require.NoError(t, installTables(to, meta, stream))
		if index, hash := to.HashAt(); index != 2000 || hash != want || to.machine.(*putMachine).restored != 2 {
			t.Errorf("with a view %v: hash %08x at %d, want %08x", withView, hash, index, want)
		}
		m := s.db.Metrics()
		if withView && hashKeys(view) != old {
			t.Error("a view from before changed")
		} else if n := m.Levels[6].TablesIngested; !withView && (n < 3 || n != m.Total().TablesIngested) {
			t.Errorf("%d of %d tables went to the lowest level", n, m.Total().TablesIngested)
		} else if n := s.Written() - written; !withView && n > int64(m.Levels[6].TableBytesIngested)/4 {
			t.Errorf("the store wrote %d bytes itself", n)
		}
		view.Close()
		to.ApplyBatch(putLogs(2001, 2010))
		require.NoError(t, installTables(to, meta, stream)) // older than the state
		if _, _, want := unsizedStream(t, 2010); to.Hash() != want {
			t.Error("the replicas differ after the snapshot")
		}
		checkNoneStaged(t, s)
		require.NoError(t, s.Close())
	}
}

// What comes over the network may be cut or altered, and must never become state.
func TestTablesOfDamagedStream(t *testing.T) {
	meta, whole, _ := unsizedStream(t, 100)
	s := openTestStore(t, Options{})
	defer s.Close()
	to := openTestGroup(t, s, 5)
	try := func(to *Group, meta raft.SnapshotMeta, stream []byte) {
		t.Helper()
		if err := installTables(to, &meta, stream); !errors.Is(err, eggs.Corrupt) || to.AppliedIndex() != 0 {
			t.Fatalf("applied %d: %v", to.AppliedIndex(), err)
		}
		checkNoneStaged(t, s)
	}
	rnd := seed.Rand(t, 0)
	for range 50 {
		bad := bytes.Clone(whole)
		bad[rnd.IntN(len(bad))] ^= byte(1 + rnd.IntN(255))
		try(to, *meta, bad)
		try(to, *meta, whole[:rnd.IntN(len(whole))])
	}
	try(openTestGroup(t, s, 6), *meta, whole)
	meta.Index++
	try(to, *meta, whole)
}

type fullFS struct {
	vfs.FS
	free uint64
}

func (f fullFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: f.free}, nil
}

// A snapshot that does not fit is refused before the log runs out of space, which would end the node, and before
// the node accepts only removals.
func TestTablesLeaveFreeSpace(t *testing.T) {
	meta, stream, _ := unsizedStream(t, 2000)
	for _, minFree := range []uint64{0, 512 << 20} {
		s := openTestStore(t, Options{FS: fullFS{vfs.NewMem(), minFree + stagingFree - 1}, MinFree: minFree})
		defer s.Close()
		if err := installTables(openTestGroup(t, s, 5), meta, stream); !errors.Is(err, eggs.NoSpace) {
			t.Errorf("MinFree %d: %v", minFree, err)
		}
		checkNoneStaged(t, s)
	}
}

// The power fails before each operation that changes the file system. The group then has its old state or the new one,
// and the new one for certain once raft may have heard of it.
func TestTablesCrashAtEachOperation(t *testing.T) {
	meta, stream, want := unsizedStream(t, 1000)
	for _, withView := range []bool{false, true} {
		var mu sync.Mutex
		var crashes []*vfs.MemFS
		var recording bool
		mem, rnd := vfs.NewCrashableMem(), seed.Rand(t, 0)
		s := openTestStore(t, Options{FS: errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			mu.Lock()
			defer mu.Unlock()
			if recording && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && op.Kind != errorfs.OpFileWrite {
				crashes = append(crashes, mem.CrashClone(vfs.CrashCloneCfg{
					UnsyncedDataPercent: 50 * rnd.IntN(3), RNG: rand.New(rand.NewPCG(rnd.Uint64(), 0)),
				}))
			}
			return nil
		}))})
		to, neighbours := oldReplica(t, s)
		old, view := to.Hash(), to.View()
		if !withView {
			view.Close()
		}
		mu.Lock()
		recording = true
		mu.Unlock()
		require.NoError(t, installTables(to, meta, stream))
		mu.Lock()
		recording, crashes = false, append(crashes, mem.CrashClone(vfs.CrashCloneCfg{}))
		mu.Unlock()
		view.Close()
		require.NoError(t, s.Close())
		for i, fs := range crashes {
			s := openTestStore(t, Options{FS: fs})
			index, hash := openTestGroup(t, s, 5).HashAt()
			isOld, isNew := index == 300 && hash == old, index == 1000 && hash == want
			if !isOld && !isNew || i == 0 && !isOld || i == len(crashes)-1 && !isNew {
				t.Errorf("crash %d of %d: index %d, hash %08x (old %08x, new %08x)", i, len(crashes), index, hash, old,
					want)
			}
			if openTestGroup(t, s, 4).Hash() != neighbours || openTestGroup(t, s, 6).Hash() != neighbours {
				t.Errorf("crash %d: another group changed", i)
			}
			checkNoneStaged(t, s)
			require.NoError(t, s.Close())
		}
	}
}
