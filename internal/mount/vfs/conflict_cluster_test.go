package vfs

import (
	"context"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// TestLockedRangesAreMerged: mounts that lock different ranges keep their parts. A version from a mount with local
// locks prevents the merge, even if a later version hides it.
func TestLockedRangesAreMerged(t *testing.T) {
	runMounts(t, true, func(a, b *lockMount) {
		mine, theirs := a.open("f", unix.O_RDWR), b.open("f", unix.O_RDWR)
		a.tryLock(mine, byteLock(1, 0, 1, true), nil)
		b.tryLock(theirs, byteLock(1, 2, 3, true), nil)
		for _, s := range []string{"11", "22"} {
			a.writeAt(mine, 0, s)
			b.writeAt(theirs, 2, s)
			b.ok(theirs.Fsync())
			a.ok(mine.Fsync())
			a.has("f", s+s)
		}
		b.close(theirs)

		a.writeAt(mine, 0, "33")
		for _, local := range []bool{true, false} {
			b.config.LocalLocks = local
			b.testFS.put("f", 0, 2, "44")
		}
		if err := mine.Fsync(); eggs.KindOf(err) != eggs.Stale {
			a.t.Errorf("fsync: %v, want Stale", err)
		}
		b.has("f", "2244")
	})
}

// raceAtClose is a writer that has something happen before its link.
type raceAtClose struct {
	Writer
	before func()
}

func (w *raceAtClose) Close(ctx context.Context) (eggs.InodeID, error) {
	if do := w.before; do != nil {
		w.before = nil
		do()
	}
	return w.Writer.Close(ctx)
}

// TestRefusedStream: a stream whose link the shard refuses is still there, to replace the other version or be merged.
func TestRefusedStream(t *testing.T) {
	content := strings.Repeat("b", 2<<20)
	for name, c := range map[string]struct {
		flags uint32
		off   int
		want  string
	}{"replaces": {toCopy, 0, content}, "merged": {unix.O_RDWR, 1, "a" + content}} {
		t.Run(name, func(t *testing.T) {
			runTwo(t, true, func(a, b *testFS) {
				theirs, mine := a.open("f", c.flags), b.open("f", c.flags)
				a.writeAt(theirs, 0, "a")
				b.writeAt(mine, c.off, content)
				b.once("Close", theirs.Fsync)
				b.closeFile(mine)
				b.published("f", c.want)
			})
		})
	}
}

// TestLockedRangesOfTouchedFile: ranks lock their parts of a new file. One of them has created it without a lock, which
// leaves a version that does not say whether its mount's locks are shared.
func TestLockedRangesOfTouchedFile(t *testing.T) {
	runMounts(t, true, func(a, b *lockMount) {
		mine := a.open("f", unix.O_RDWR)
		a.tryLock(mine, byteLock(1, 0, 1, true), nil)
		a.writeAt(mine, 0, "aa")
		b.close(b.open("f", unix.O_RDWR))
		theirs := b.open("f", unix.O_RDWR)
		b.tryLock(theirs, byteLock(1, 2, 3, true), nil)
		b.writeAt(theirs, 2, "bb")
		b.close(theirs)
		a.close(mine)
		b.has("f", "aabb")
	})
}

// TestAppendBesideManyXattrs: the lineage of a version gives way to the user's extended attributes.
func TestAppendBesideManyXattrs(t *testing.T) {
	runMounts(t, true, func(a, b *lockMount) {
		const limit = 4060
		a.appendLine("f", "one\n")
		node := a.appendLine("f", "two\n")
		reader := b.open("f", unix.O_RDONLY)
		a.ok(a.SetXattr(node, "user.a", make([]byte, limit-len("user.a")), false, false))
		a.appendLine("f", "three\n")
		b.testFS.reads(reader, "one\ntwo\nthree\n")
	})
}
