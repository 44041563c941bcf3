package vfs

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/lru/capacity"
)

// TestRecordsOutlastBursts: refusals, retries and moves decide results, so later ones must not displace them.
func TestRecordsOutlastBursts(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		const burst = 40_000
		name := func(i uint32) dentry { return dentry{eggs.Root, fmt.Sprint(i)} }
		for i := range uint32(burst) {
			m.refusals.add(Caller{}, name(i), 0, false)
			m.kind("refusal", m.paths.refuse(i, eggs.Root, nil), eggs.Stale)
			m.locks.moves.note(dentry{eggs.Root + 1, "f"}, name(i))
		}
		time.Sleep(moveMemory - time.Second)
		if n := len(m.refusals.byName); n != burst {
			m.t.Errorf("%d of %d refusals are left", n, burst)
		}
		if !m.nodes.Take(1, false).Last {
			m.t.Error("a second try counts as the first")
		}
		if len(m.locks.moves.sources([]dentry{name(1)})) != 1 {
			m.t.Error("a move is forgotten")
		}
	})
}

// TestEveryMoveIsKnown: after five moves a lock ignored those in the file's first directory.
func TestEveryMoveIsKnown(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		move := func(from, to eggs.InodeID, want int) {
			m.ok(m.Rename(m.ctx, Caller{}, from, "f", to, "f", 0))
			if got := m.locks.moves.sources([]dentry{{to, "f"}}); len(got) != want {
				m.t.Fatalf("the file may be locked in %v, want %d directories", got, want)
			}
		}
		m.appendLine("f", "moved often")
		dir := eggs.Root
		for i := range 8 {
			next := m.mkdir(eggs.Root, fmt.Sprint(i))
			move(dir, next, i+1)
			dir = next
		}
		m.appendLine("f", "its replacement")
		move(eggs.Root, dir, 1)
	})
}

// endedProcesses have all ended, except for those below 100.
type endedProcesses struct{ liveProcesses }

func (endedProcesses) Gone(pid uint32) bool { return pid >= 100 }

// TestEveryOpenerIsKnown: the 17th process displaced another one, whose files a lock then did not protect.
func TestEveryOpenerIsKnown(t *testing.T) {
	var n openName
	h := &Handle{fs: &FS{procs: endedProcesses{}}}
	for pid := range uint32(2000) {
		n.addOpener(h, pid)
	}
	if slices.Index(n.openers, 99) != 99 || len(n.openers) > 400 {
		t.Errorf("the openers are %v, want the 100 live ones and few others", n.openers)
	}
}

// TestEveryLinkIsKnown: the lookup of each name of a file can be repeated, until the kernel drops that name.
func TestEveryLinkIsKnown(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		node := eggs.MakeInodeID(eggs.KindFile, 1<<40)
		for _, name := range []string{"a", "b", "c", "d"} {
			m.showVersion(&client.Attr{ID: node}, dentry{eggs.Root, name}, 0)
			m.names.addLink(node, dentry{eggs.Root, name})
		}
		m.names.removed(dentry{eggs.Root, "b"})
		m.names.renamed(dentry{eggs.Root, "c"}, dentry{eggs.Root, "e"}, false)
		for name, want := range map[string]eggs.InodeID{"a": node, "b": 0, "c": 0, "d": node, "e": node} {
			if got, _ := m.RepeatLookup(eggs.Root, name); got != want {
				m.t.Errorf("%s has the node %v, want %v", name, got, want)
			}
		}
		m.Forget(node, 7)
		if n := len(m.names.byName); n != 0 {
			m.t.Errorf("%d names are left after FORGET", n)
		}
	})
}

// TestTinyCaches repeats tests with one entry in each cache of the mounts and their clients.
func TestTinyCaches(t *testing.T) {
	t.Cleanup(capacity.Minimize())
	t.Run("paths", TestChangesBelowMovedDirectory)
	t.Run("refusals", TestTakenNameCanBeOpened)
	t.Run("moves", TestEveryMoveIsKnown)
}
