package pagecache

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
)

// slowKernel takes a second to drop all pages, and records its calls.
type slowKernel struct {
	mu    sync.Mutex
	calls []string
}

func (k *slowKernel) record(call ...any) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.calls = append(k.calls, fmt.Sprint(call...))
}

func (k *slowKernel) InvalidatePages(eggs.InodeID) {
	time.Sleep(time.Second)
	k.record("drop")
}
func (k *slowKernel) InvalidateRange(_ eggs.InodeID, off, n int64)  { k.record("drop ", off, n) }
func (k *slowKernel) StorePage(_ eggs.InodeID, off int64, _ []byte) { k.record("store ", off) }

func TestSettle(t *testing.T) {
	changed := func(n *Node) { n.ContentChanged(1, 2) }
	leased := func(n *Node) {
		n.SetMappable(true)
		defer n.KeepLeased()()
		changed(n)
	}
	for _, c := range []struct {
		name    string
		fact    func(*Node)
		request Request
		want    string
		waits   bool
	}{
		{"valid pages stay", func(*Node) {}, Open, "", false},
		{"an open waits", changed, Open, "drop", true},
		{"a read waits", changed, Read, "drop", true},
		{"a write holds a page", (*Node).Outdated, Write, "drop", false},
		{"a truncation holds writeback", changed, Truncate, "drop", false},
		{"a read keeps leased pages", leased, Read, "", false},
		{"a lock drops leased pages", leased, Lock, "drop", true},
		{"no lease covers a write-only file", func(n *Node) { defer n.KeepLeased()(); changed(n) }, Read, "drop", true},
		{"a close ends the lease", func(n *Node) { leased(n); n.Closed(true, false) }, Write, "drop", false},
		{"lost changes are dropped", func(n *Node) { n.Closed(true, true) }, Open, "drop", true},
		{"an unpublished node ends", func(n *Node) { changed(n); n.Closed(false, true) }, Open, "", false},
		{"a recall drops whole pages", func(n *Node) { n.RangeLost(Range{1, 2}) }, Open, fmt.Sprint("drop 0 ", os.Getpagesize()), false},
		{"a size is stored", func(n *Node) { n.StoreSize(5, []byte{0}, n.Valid) }, Open, "store 4", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			k, start := &slowKernel{}, time.Now()
			n := (&Cache{Kernel: k, Context: t.Context()}).NewNode(1)
			c.fact(n)
			n.Settle(c.request)
			waited := time.Since(start) > 0
			time.Sleep(time.Minute)
			synctest.Wait()
			if got := strings.Join(k.calls, ", "); got != c.want || waited != c.waits {
				t.Errorf("%s: %q, waited %t; want %q, %t", c.name, got, waited, c.want, c.waits)
			}
		})
	}
}

// TestRejectsReadAhead: only the first short read-ahead after another mount's truncation fails.
func TestRejectsReadAhead(t *testing.T) {
	n := new(Cache).NewNode(1)
	n.SetMappable(true)
	rejects := func() bool { return n.RejectsReadAhead(0, 1<<20, 1) }
	before := rejects()
	n.ContentChanged(1<<20, 1)
	if first, second := rejects(), rejects(); before || !first || second {
		t.Errorf("rejected before the truncation: %t; after it: %t, then %t", before, first, second)
	}
}

// TestOldestRefillCounts: a write drops a page that was read during it, however many reads have followed.
func TestOldestRefillCounts(t *testing.T) {
	var n Node
	r := &n.refills
	r.beginDrop(Range{0, 1})()
	for i := range int64(2 * maxRefills) {
		n.Reading(Range{i, i + 1})
	}
	if got := r.noteWrite(Range{0, 1}); got != (Range{0, 1}) {
		t.Errorf("the stale bytes are %v, want the first", got)
	}
}
