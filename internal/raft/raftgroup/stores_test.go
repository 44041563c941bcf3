package raftgroup

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/raft/raftlog"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/require"
)

// countMachine writes what depends on an entry's data and index, and counts entries, so that one applied twice shows.
type countMachine struct{}

func (countMachine) Apply(tx statestore.Tx, e statestore.Entry) any {
	n := binary.BigEndian.Uint32(e.Data)
	tx.Set(fmt.Appendf(nil, "key%05d", n%5000), bytes.Repeat(binary.BigEndian.AppendUint64(nil, e.Index), int(n%97)))
	count, _ := tx.Get([]byte("count"))
	tx.Set([]byte("count"), append(count[:len(count)%61], 1))
	return e.Index
}

func (countMachine) Restored(statestore.Reader) {}

func voters(names ...string) raft.Configuration {
	var c raft.Configuration
	for _, n := range names {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(n), Address: raft.ServerAddress(n)})
	}
	return c
}

// entries makes a group's entries from first to last, a configuration at index 1.
func entries(first, last uint64) []*raft.Log {
	var logs []*raft.Log
	for i := first; i <= last; i++ {
		r := rand.New(rand.NewPCG(i, 9))
		l := &raft.Log{Index: i, Term: 1 + i/100, Data: binary.BigEndian.AppendUint32(nil, r.Uint32())}
		if i == 1 {
			l.Type, l.Data = raft.LogConfiguration, raft.EncodeConfiguration(voters("a", "b"))
		}
		logs = append(logs, l)
	}
	return logs
}

func openLog(t *testing.T, path string, mustExist bool) *raftlog.Log {
	t.Helper()
	l, err := raftlog.Open(path, raftlog.Options{
		NoSync: true, MustExist: mustExist, Fatal: func(err error) { t.Errorf("fatal: %v", err) },
	})
	require.NoError(t, err)
	return l
}

func openState(t *testing.T, o statestore.Options) *statestore.Store {
	t.Helper()
	o.InMemory = o.FS == nil
	s, err := statestore.Open("state", o)
	require.NoError(t, err)
	return s
}

func openGroupState(t *testing.T, s *statestore.Store, id eggs.GroupID) *statestore.Group {
	t.Helper()
	g, err := s.Group(id, countMachine{})
	require.NoError(t, err)
	return g
}

// Why: three nodes share a small machine; this is what an empty one of them takes for its stores.
func TestStoresAreSmall(t *testing.T) {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	dir := t.TempDir()
	l := openLog(t, filepath.Join(dir, "raft.log"), false)
	defer l.Close()
	s, err := statestore.Open(filepath.Join(dir, "state"), statestore.Options{})
	require.NoError(t, err)
	defer s.Close()
	for i := range eggs.GroupID(eggs.Groups) {
		g := openGroupState(t, s, i)
		require.NoError(t, l.Group(i).StoreLogs(entries(1, 3)))
		require.NoError(t, g.Attach(l.Group(i)))
		replay(t, i, l.Group(i), g)
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	if grown := (int64(after.Sys) - int64(before.Sys)) >> 20; grown > 40 {
		t.Errorf("the stores of an empty node take %d MiB", grown)
	} else {
		t.Logf("%d MiB of address space, %d KiB of heap", grown, (int64(after.HeapAlloc)-int64(before.HeapAlloc))>>10)
	}
}
