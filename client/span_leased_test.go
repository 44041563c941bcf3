package client_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blocklease"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// series writes files of one span to the root, in a bubble.
type series struct {
	t     *testing.T
	w     *memcluster.World
	c     *client.Client
	files []eggs.InodeID
	saves bool // each file is saved before its last byte is written
}

const seriesFileSize = 20_000

// newSeries returns a series whose client has just got its first block lease.
func newSeries(t *testing.T) *series {
	s := &series{t: t}
	s.w, s.c = newCluster(t, memcluster.Config{Network: inMemory(t)})
	s.write(blocklease.FirstAfter - 1)
	s.wantLeases(0)
	s.write(1)
	s.wantLeases(1)
	return s
}

// write makes files, and returns the number of changes that were sent meanwhile.
func (s *series) write(n int) int {
	before := s.w.Count(wire.MethodShard)
	for range n {
		i := len(s.files)
		f, err := s.c.Create(bg, eggs.Root, fmt.Sprint(i), client.CreateOptions{})
		must(s.t, err)
		data := content(seriesFileSize + i)
		mustWrite(s.t, f, data[:len(data)-1])
		if s.saves {
			must(s.t, f.(client.FileWriter).Save(bg))
		}
		mustWrite(s.t, f, data[len(data)-1:])
		mustClose(s.t, f)
		s.files = append(s.files, f.ID())
		time.Sleep(50 * time.Millisecond) // of the bubble's clock: requests in the background end
	}
	return s.w.Count(wire.MethodShard) - before
}

func (s *series) leases() []uint64 {
	a, err := s.w.Shard(eggs.Root.Shard()).Query(bg, &wire.ShardQuery{
		Shard: uint32(eggs.Root.Shard()),
		Query: &wire.ShardQuery_ListTransient{ListTransient: &wire.ListTransient{Due: true, DueBefore: 1 << 62}},
	})
	must(s.t, err)
	return a.GetListTransient().GetBlockLeases()
}

func (s *series) wantLeases(n int) {
	s.t.Helper()
	if got := s.leases(); len(got) != n {
		s.t.Fatalf("block leases: %x, want %d", got, n)
	}
}

// check collects, and verifies that the files are whole and that nothing else is stored.
func (s *series) check() {
	s.t.Helper()
	c := s.w.Client()
	collectAll(s.t, c)
	s.wantLeases(0)
	for i, id := range s.files {
		wantContent(s.t, c, id, content(seriesFileSize+i))
	}
	if n := transient(s.t, c); n != 0 || s.w.Blocks() != 3*len(s.files) {
		s.t.Errorf("%d transient files, and %d blocks for %d files", n, s.w.Blocks(), len(s.files))
	}
}

// TestOneCommitPerFile: in a series each file takes one commit, and a few more renew the leases of ids and blocks. An
// idle or closed client leaves nothing, not even for the collector.
func TestOneCommitPerFile(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newSeries(t)
		if n := s.write(64); n > 64+6 {
			t.Errorf("64 files took %d commits", n)
		}
		time.Sleep(11 * time.Second)
		s.wantLeases(0)
		s.write(blocklease.FirstAfter + 1)
		s.wantLeases(1)
		must(t, s.c.Close())
		s.wantLeases(0)
		if n := transient(t, s.w.Client()); n != 0 {
			t.Errorf("%d transient files", n)
		}
		s.check()
	})
}

// TestSaveUsesLeasedBlocks: Save takes one commit, also with write-behind, and Close another. What Save has stored
// outlives the client.
func TestSaveUsesLeasedBlocks(t *testing.T) {
	for _, behind := range []bool{false, true} {
		bubble.Run(t, func(t *testing.T) {
			s := &series{t: t, w: memcluster.New(t, memcluster.Config{Network: inMemory(t)}), saves: true}
			s.c = s.w.ClientWith(client.Options{WriteBehind: behind})
			s.write(blocklease.FirstAfter)
			if n := s.write(64); n > 2*64+6 {
				t.Errorf("write-behind %v: 64 files took %d commits", behind, n)
			}
			f, err := s.c.Create(bg, eggs.Root, "unfinished", client.CreateOptions{})
			must(t, err)
			data := content(seriesFileSize + len(s.files))
			mustWrite(t, f, data)
			must(t, f.(client.FileWriter).Archive(bg))
			s.files = append(s.files, f.ID())
			must(t, s.c.Close())
			wantContent(t, s.w.Client(), f.ID(), data)
		})
	}
}

// TestSaveAfterDeadline: a Save that has timed out leaves the writer usable, also in a series with leased blocks.
func TestSaveAfterDeadline(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newSeries(t)
		f, err := s.c.Create(bg, eggs.Root, "late", client.CreateOptions{})
		must(t, err)
		mustWrite(t, f, content(seriesFileSize+len(s.files)))
		ctx, cancel := context.WithTimeout(bg, 100*time.Millisecond)
		defer cancel()
		s.w.Refuse(wire.MethodShard, 1<<30, eggs.Unavailable)
		wantKind(t, f.(client.FileWriter).Save(ctx), eggs.Timeout)
		s.w.Calm()
		mustClose(t, f)
		s.files = append(s.files, f.ID())
		must(t, s.c.Close())
		s.check()
	})
}

// TestConcurrentClosesShareSyncs: the slots of a lease have the same disks, so the writers of one directory share
// requests without write-behind, too.
func TestConcurrentClosesShareSyncs(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const writers, each = 16, 20
		w, c := newCluster(t, memcluster.Config{Nodes: 3, Disks: 30, Network: inMemory(t)})
		for _, d := range w.Disks() {
			d.Slow(2 * time.Millisecond)
		}
		var wg sync.WaitGroup
		for i := range writers {
			wg.Go(func() {
				for j := range each {
					put(t, c, eggs.Root, fmt.Sprint(i, "-", j), content(seriesFileSize))
				}
			})
		}
		wg.Wait()
		syncs := 0
		for _, d := range w.Disks() {
			syncs += d.Syncs()
		}
		if t.Log(syncs); w.Blocks() != 3*writers*each || syncs > w.Blocks()/2 {
			t.Errorf("%d blocks took %d syncs", w.Blocks(), syncs)
		}
	})
}

// TestLeasedBlocksFail: whatever happens to a lease or its disks, the file is written, and no block is leaked.
func TestLeasedBlocksFail(t *testing.T) {
	needs.Time(t)
	for name, fault := range map[string]func(*series){
		"the collector has erased the blocks": func(s *series) {
			s.w.Advance(3 * time.Minute)
			s.check()
		},
		"the lease has ended": func(s *series) {
			_, err := s.c.Shard(bg, eggs.Root.Shard(), &wire.Verb{Verb: &wire.Verb_EndBlockLease{
				EndBlockLease: &wire.EndBlockLease{Lease: s.leases()[0]},
			}})
			must(s.t, err)
		},
		"a disk is full":    func(s *series) { s.w.Disks()[0].Fail(eggs.E("test", eggs.NoSpace, "")) },
		"a disk hangs":      func(s *series) { s.w.Disks()[0].Stall(true) },
		"the reply is lost": func(s *series) { s.w.Lose(wire.MethodShard, 1) },
	} {
		for _, saves := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", saved ", saves), func(t *testing.T) {
				bubble.Run(t, func(t *testing.T) {
					s := newSeries(t)
					s.saves = saves
					fault(s)
					s.write(2)
					s.w.Disks()[0].Fail(nil)
					s.w.Disks()[0].Stall(false)
					must(t, s.c.Close())
					s.check()
				})
			})
		}
	}
}

// TestLeasedBlocksAvoidDrainingDisk: a lease is given up when one of its disks begins to drain.
func TestLeasedBlocksAvoidDrainingDisk(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newSeries(t)
		disk := s.w.Disks()[0]
		s.w.SetDisk(bg, s.c, disk.ID, "draining")
		before := disk.Len()
		s.write(2)
		if before == 0 || disk.Len() != before {
			t.Errorf("the disk had %d blocks, and has %d", before, disk.Len())
		}
		s.check()
	})
}

// TestRefusedLeasedFile: a file whose link was refused can be written further and closed again. Its slot is not used
// for the new bytes.
func TestRefusedLeasedFile(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newSeries(t)
		f, err := s.c.Create(bg, eggs.Root, "0", client.CreateOptions{KeepOpen: true, IfAbsent: true})
		must(t, err)
		want := content(seriesFileSize + len(s.files))
		mustWrite(t, f, want[:len(want)-1])
		_, err = f.Close(bg)
		wantKind(t, err, eggs.Exist)
		mustWrite(t, f, want[len(want)-1:])
		f.Rename("free")
		mustClose(t, f)
		s.files = append(s.files, f.ID())
		must(t, s.c.Close())
		s.check()
	})
}
