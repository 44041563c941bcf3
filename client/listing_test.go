package client_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// TestListWhileChanging lists a large directory (`make long SUITE=grow`: of 100,000 entries) in small pages while others make,
// remove and rename entries all the time. What was there all the time is listed, once, in the order of the cursor; and
// no name twice.
func TestListWhileChanging(t *testing.T) {
	needs.Time(t)
	const entries, volatile, page = 100_000, 10_000, 100
	_, c := newCluster(t, memcluster.Config{})
	dir := mkdir(t, c, eggs.Root, "d")
	name := func(kind string, i int) string { return fmt.Sprint(kind, "-", i) }
	add := func(name string) *wire.Verb {
		return &wire.Verb{Verb: &wire.Verb_Symlink{Symlink: &wire.Symlink{
			Dir: uint64(dir), Name: name, Target: []byte("x"),
		}}}
	}
	remove := func(name string) *wire.Verb {
		return &wire.Verb{Verb: &wire.Verb_Unlink{Unlink: &wire.Unlink{Dir: uint64(dir), Name: name}}}
	}
	rename := func(from, to string) *wire.Verb {
		return &wire.Verb{Verb: &wire.Verb_Rename{Rename: &wire.Rename{Dir: uint64(dir), From: from, To: to}}}
	}
	// change sends one verb for each number from lo to hi, some in a request.
	change := func(lo, hi, together int, verb func(i int) *wire.Verb) {
		var verbs []*wire.Verb
		for i := lo; i < hi; i++ {
			if verbs = append(verbs, verb(i)); len(verbs) == together || i == hi-1 {
				if _, err := c.Shard(bg, dir.Shard(), verbs...); err != nil {
					t.Error(err)
					return
				}
				verbs = verbs[:0]
			}
		}
	}
	begin := time.Now()
	change(0, entries-2*volatile, 100, func(i int) *wire.Verb { return add(name("stays", i)) })
	change(0, volatile, 100, func(i int) *wire.Verb { return add(name("goes", i)) })
	change(0, volatile, 100, func(i int) *wire.Verb { return add(name("old", i)) })
	t.Logf("%d entries made in %s", entries, time.Since(begin).Round(time.Millisecond))

	var stop atomic.Bool
	var changes atomic.Int64
	var others sync.WaitGroup
	for _, churn := range []func(i int) *wire.Verb{
		func(i int) *wire.Verb { // comes, and goes again
			if i/volatile%2 == 0 {
				return add(name("new", i%volatile))
			}
			return remove(name("new", i%volatile))
		},
		func(i int) *wire.Verb { // goes, and comes again
			if i/volatile%2 == 0 {
				return remove(name("goes", i%volatile))
			}
			return add(name("goes", i%volatile))
		},
		func(i int) *wire.Verb { // to another name, and back
			if i/volatile%2 == 0 {
				return rename(name("old", i%volatile), name("renamed", i%volatile))
			}
			return rename(name("renamed", i%volatile), name("old", i%volatile))
		},
	} {
		others.Go(func() {
			for i := 0; !stop.Load(); i += 50 {
				change(i, i+50, 50, churn)
				changes.Add(50)
			}
		})
	}
	begin = time.Now()
	seen, last, pages := map[string]bool{}, uint64(0), 0
	for end := false; !end && !t.Failed(); pages++ {
		list, _, more, err := c.ReadDir(bg, dir, last, page, false)
		must(t, err)
		for _, e := range list {
			if seen[e.Name] || e.Cursor < last || e.Cursor != eggs.NameHash(e.Name) {
				t.Errorf("%q is listed twice, or out of order", e.Name)
			}
			seen[e.Name], last = true, e.Cursor
		}
		if end = more; end && changes.Load() < 100 { // too few to tell: once more
			clear(seen)
			end, last = false, 0
		}
	}
	took := time.Since(begin)
	during := changes.Load()
	stop.Store(true)
	others.Wait()
	for i := range entries - 2*volatile {
		if !seen[name("stays", i)] {
			t.Fatalf("%q was there all the time and is not listed", name("stays", i))
		}
	}
	t.Logf("%d pages in %s, with %d changes meanwhile", pages, took.Round(time.Millisecond), during)
}
