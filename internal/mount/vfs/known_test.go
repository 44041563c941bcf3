package vfs

import (
	"fmt"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/lru/capacity"
	"eggsfs/internal/mount/closing"
)

// TestNameLastsUntilForget: a node can be written without a lookup, as through a bind mount, however many others the
// kernel knows. A cache of 8,192 names had evicted its name.
func TestNameLastsUntilForget(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		node := m.appendLine("log", "one\n")
		var others []eggs.InodeID
		for i := range uint64(20_000) {
			a := &client.Attr{ID: eggs.MakeInodeID(eggs.KindFile, 1<<40+i)}
			others = append(others, m.showVersion(a, dentry{eggs.Root, fmt.Sprint(i)}, 0))
		}
		m.second().appendLine("log", "two\n")
		h, err := m.Open(m.ctx, Caller{}, node, unix.O_WRONLY|unix.O_APPEND)
		m.ok(err)
		m.append(h, "three\n")
		m.closeFile(h)
		m.published("log", "one\ntwo\nthree\n")
		for _, node := range append(others, node) {
			m.Forget(node, 1)
		}
		if n := len(m.names.byNode) + len(m.names.byName); n != 0 {
			m.t.Errorf("%d records are left after FORGET", n)
		}
	})
}

// TestSweepKeepsKnownDirectories: the path check drops only the directories that the kernel has forgotten.
func TestSweepKeepsKnownDirectories(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		defer capacity.Minimize()()
		tiny := m.mount(m.t, m.config)
		dir := tiny.mkdir(eggs.Root, "out")
		for i := range 10 {
			tiny.Forget(tiny.mkdir(eggs.Root, fmt.Sprint(i)), 1)
		}
		if n := len(tiny.paths.dirs); n > 4 {
			m.t.Errorf("%d directories are left, though the kernel knows one", n)
		}
		m.ok(m.Rename(m.ctx, Caller{}, eggs.Root, "out", eggs.Root, "old", 0))
		tiny.kind("create", tiny.createIn(Caller{PID: 1}, dir, "f"), eggs.Stale)
	})
}

// liveProcesses have one thread each, and never end.
type liveProcesses struct{ Processes }

func (liveProcesses) ProcessOf(thread uint32) uint32 { return thread }
func (liveProcesses) Gone(uint32) bool               { return false }

// TestEveryMapperIsKnown: an unlock missed the dirty pages of the 17th process that had opened a file.
func TestEveryMapperIsKnown(t *testing.T) {
	tracker := closing.New[*Handle](liveProcesses{})
	for pid := range uint32(100) {
		tracker.AddMapper(pid)
		if !slices.Contains(tracker.Mappers(), pid) {
			t.Fatalf("process %d is not recorded", pid)
		}
	}
}
