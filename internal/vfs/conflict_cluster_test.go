package vfs

import (
	"context"
	"io"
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
	runMounts(t, true, func(a, b *lockMount) {
		content := strings.Repeat("b", 2<<20)
		for name, c := range map[string]struct {
			off  int
			want string
		}{"replaces": {0, content}, "merged": {1, "a" + content}} {
			h := b.open(name, unix.O_WRONLY)
			h.file.writer = &raceAtClose{h.file.writer, func() { a.put(name, "a") }}
			b.writeAt(h, c.off, content)
			b.close(h)
			e, err := a.api.Lookup(a.ctx, eggs.Root, name)
			a.ok(err)
			r := a.openReader(e.Target)
			got, err := io.ReadAll(io.NewSectionReader(r, 0, e.Attr.Size))
			if r.Close(); err != nil || string(got) != c.want {
				t.Errorf("%s has %d bytes %.5q, %v; want %d bytes %.5q", name, len(got), got, err, len(c.want), c.want)
			}
		}
	})
}
