package nodes

import (
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
)

var (
	file  = eggs.MakeInodeID(eggs.KindFile, 1<<57) // as large as after a restore
	draft = file + 1
	name  = Name{eggs.Root, "f"}
)

func tableOf(uses map[eggs.InodeID]Use) *Table {
	return New(func(node eggs.InodeID) Use { return uses[node] })
}

func TestTwinsKeepTheInodeNumber(t *testing.T) {
	for i, node := range Twins(file) {
		if Base(node) != file || Ino(node) != file.Ino() || node.Kind() != eggs.KindFile || IsTwin(node) != (i > 0) {
			t.Errorf("node %d is %v, with the base %v and the number %d", i, node, Base(node), Ino(node))
		}
	}
	if anchor := eggs.MakeAnchorID(1); IsTwin(anchor) {
		t.Error("an anchor counts as a twin")
	}
}

func TestTwin(t *testing.T) {
	for _, c := range []struct {
		name     string
		uses     [3]Use
		joins    bool
		want     int
		mayCache bool
	}{
		{"nobody has a twin", [3]Use{}, true, 1, true},
		{"readers keep theirs", [3]Use{Taken}, true, 2, true},
		{"the last twin has no cached readers", [3]Use{Taken, Taken, Taken}, true, 3, false},
		{"writers share one", [3]Use{Unused, Writable}, false, 2, false},
		{"a writer joins changes", [3]Use{Written}, true, 1, false},
		{"a possible reader does not", [3]Use{Written}, false, 2, true},
	} {
		all := Twins(file)
		table := tableOf(map[eggs.InodeID]Use{all[1]: c.uses[0], all[2]: c.uses[1], all[3]: c.uses[2]})
		if got := table.Twin(file, c.joins); got != all[c.want] || table.MayCache(got) != c.mayCache {
			t.Errorf("%s: node %v, may cache %t; want %v, %t", c.name, got, table.MayCache(got), all[c.want], c.mayCache)
		}
	}
}

func TestRetry(t *testing.T) {
	path := func(t *Table, thread uint32) { t.RefusePath(thread, []eggs.InodeID{eggs.Root}) }
	open := func(t *Table, thread uint32) { t.RefuseOpen(thread, Open{Writes: true}) }
	read := func(t *Table, thread uint32) { t.Take(thread, false) }
	stop := func(*Table, uint32) { time.Sleep(RetryTimeout + 1) }
	type steps []func(*Table, uint32)
	for _, c := range []struct {
		name         string
		thread       uint32
		before       steps
		last, pathOK bool
		moved        int
	}{
		{"a first try", 1, nil, false, false, 0},
		{"the path has used the retry", 1, steps{path, open}, true, false, 1},
		{"the OPEN has used it", 1, steps{open}, true, true, 0},
		{"another call ends it", 1, steps{open, read}, false, false, 0},
		{"it expires", 1, steps{open, stop}, false, false, 0},
		{"a reader of thread 0 may be another thread", 0, steps{open, read}, true, true, 0},
		{"thread 0 keeps the moved directories", 0, steps{path, read}, false, false, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			table := tableOf(nil)
			for _, step := range c.before {
				step(table, c.thread)
			}
			if r := table.Take(c.thread, true); r.Last != c.last || r.PathOK != c.pathOK || len(r.Moved) != c.moved {
				t.Errorf("%s: %+v", c.name, r)
			}
		})
	}
}

func TestOnlyItsCallerFindsDraft(t *testing.T) {
	for _, thread := range []uint32{0, 1} {
		table := tableOf(nil)
		table.RefuseOpen(thread, Open{Home: name, Via: name, Draft: draft})
		own, otherThread, otherName := table.Peek(thread, name), table.Peek(2, name), table.Peek(thread, Name{eggs.Root, "g"})
		if own.Draft != draft || otherThread.Draft != 0 || otherName.Draft != 0 {
			t.Errorf("thread %d: the drafts are %v, %v and %v", thread, own.Draft, otherThread.Draft, otherName.Draft)
		}
	}
}

func TestMayBeLast(t *testing.T) {
	for _, c := range []struct {
		name            string
		draft           eggs.InodeID
		use             Use
		after           time.Duration
		truncates, want bool
	}{
		{"a retry for a twin", 0, Unused, time.Minute, false, true},
		{"two callers share a waiting draft", draft, Waiting, 0, true, false},
		{"another caller has taken the draft", draft, Written, time.Second, true, true},
		{"and has published it at once", draft, Unused, 0, true, true},
		{"the next overwrite", draft, Unused, time.Second, true, false},
		{"an overwrite beside a long one", draft, Written, ConcurrentTime, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			table := tableOf(map[eggs.InodeID]Use{draft: c.use})
			table.RefuseOpen(0, Open{Node: file, Home: name, Draft: c.draft, Writes: true})
			time.Sleep(c.after)
			if got := table.MayBeLast(file, name, c.truncates); got != c.want {
				t.Errorf("%s: %t, want %t", c.name, got, c.want)
			}
		})
	}
}
