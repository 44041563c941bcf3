package client_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// fetchDelay is how long the answer to a query is held back in these tests.
const fetchDelay = 50 * time.Millisecond

// coldDir is a directory with files named by numbers, which the reader has not fetched yet.
type coldDir struct {
	t              *testing.T
	w              *memcluster.World
	writer, reader *client.Client
	id             eggs.InodeID
}

func newColdDir(t *testing.T, files int) *coldDir {
	w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
	d := &coldDir{t: t, w: w, writer: w.Client(), reader: w.ClientWith(client.Options{Lease: true})}
	d.id = memcluster.Mkdir(t, d.writer, eggs.Root, "dir")
	for i := range files {
		memcluster.Put(t, d.writer, d.id, fmt.Sprint(i), 0)
	}
	_, err := d.reader.Stat(bg, eggs.Root) // it opens the recall stream
	must(t, err)
	return d
}

// delayAnswers holds back the answers to the next n queries.
func (d *coldDir) delayAnswers(n int64) {
	var seen atomic.Int64
	d.w.AfterRequest(func(m wire.Method) {
		if m == wire.MethodShardQuery && seen.Add(1) <= n {
			time.Sleep(fetchDelay)
		}
	})
}

func (d *coldDir) find(name any) {
	if _, err := d.reader.Lookup(bg, d.id, fmt.Sprint(name)); err != nil {
		d.t.Error(err)
	}
}

// TestSharedFetch: concurrent lookups, stats and listings of one directory took a query each.
func TestSharedFetch(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const files = 8
		d := newColdDir(t, files)
		d.delayAnswers(1)
		before := d.w.Count(wire.MethodShardQuery)
		var all sync.WaitGroup
		for i := range files {
			all.Go(func() { d.find(i) })
			all.Go(func() {
				if a, err := d.reader.Stat(bg, d.id); a.ID != d.id {
					t.Errorf("stat: %v, %v", a.ID, err)
				}
			})
			all.Go(func() {
				if entries, _, _, err := d.reader.ReadDir(bg, d.id, 0, 100, true); len(entries) != files {
					t.Errorf("%d entries: %v", len(entries), err)
				}
			})
		}
		all.Wait()
		if n := d.w.Count(wire.MethodShardQuery) - before; n != 1 {
			t.Errorf("%d queries, want 1", n)
		}
	})
}

// TestSharedFetchIsFresh: a caller sees a change that ended before its call, although the fetch for which it has waited
// was answered before that change.
func TestSharedFetchIsFresh(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		d := newColdDir(t, 1)
		d.delayAnswers(1)
		var first sync.WaitGroup
		began := time.Now()
		first.Go(func() { d.find(0) })
		time.Sleep(fetchDelay / 5)
		memcluster.Put(t, d.writer, d.id, "new", 0)
		if time.Since(began) >= fetchDelay {
			t.Fatal("the first fetch has ended already")
		}
		d.find("new")
		first.Wait()
	})
}

// TestSharedFetchCanceled: the caller whose fetch others wait for gives up, and they do not fail with it.
func TestSharedFetchCanceled(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		d := newColdDir(t, 4)
		d.delayAnswers(1)
		ctx, cancel := context.WithCancel(bg)
		var all sync.WaitGroup
		all.Go(func() {
			if _, err := d.reader.Lookup(ctx, d.id, "0"); err == nil {
				t.Error("the canceled lookup has succeeded")
			}
		})
		time.Sleep(fetchDelay / 5)
		for i := range 4 {
			all.Go(func() { d.find(i) })
		}
		synctest.Wait()
		cancel()
		all.Wait()
		time.Sleep(fetchDelay)
	})
}

// TestLargeDirectoryIsNotShared: a lookup in a large directory fetches only its name, so no other one waits for it.
func TestLargeDirectoryIsNotShared(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		d := newColdDir(t, 130)
		d.find(0)
		d.delayAnswers(1)
		var first sync.WaitGroup
		began := time.Now()
		first.Go(func() { d.find(1) })
		time.Sleep(fetchDelay / 5)
		d.find(2)
		if time.Since(began) >= fetchDelay {
			t.Error("the second lookup has waited for the first")
		}
		first.Wait()
	})
}

// TestPrefetchOfSeveralPages: the misses of concurrent callers earn more names than one answer has. All were counted as
// listed, so prefetching ended after a few pages, and each further name cost a query.
func TestPrefetchOfSeveralPages(t *testing.T) {
	needs.Time(t)
	bubble.Run(t, func(t *testing.T) {
		const files, callers = 12_000, 600
		d := newColdDir(t, files)
		d.delayAnswers(files)
		before := d.w.Count(wire.MethodShardQuery)
		var all sync.WaitGroup
		for caller := range callers {
			all.Go(func() { d.find(caller) })
		}
		all.Wait()
		d.find(callers) // it starts the listing that the others have earned
		time.Sleep(10 * fetchDelay)
		for i := range files {
			d.find(i)
		}
		if n := d.w.Count(wire.MethodShardQuery) - before; n > callers+files/20 {
			t.Errorf("%d queries for %d names", n, files)
		}
	})
}
