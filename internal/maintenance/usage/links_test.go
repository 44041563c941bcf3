package usage_test

import (
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// linked is a file of 10 bytes with the names /a/x and /b/y, in different shards.
type linked struct {
	*testing.T
	w            *memcluster.World
	c            *client.Client
	a, b, anchor eggs.InodeID
}

func newLinked(t *testing.T) linked {
	w := memcluster.New(t, memcluster.Config{})
	l := linked{T: t, w: w, c: w.Client()}
	l.a = memcluster.Mkdir(t, l.c, eggs.Root, "a")
	memcluster.Apart(t, l.c, l.a)
	l.b = memcluster.Mkdir(t, l.c, eggs.Root, "b")
	memcluster.Put(t, l.c, l.a, "x", 10)
	file, err := l.c.Link(t.Context(), l.a, "x", l.b, "y")
	require.NoError(t, err)
	l.anchor = file.Anchor
	reportAll(t, l.c)
	return l
}

// emptyAsReleased publishes an empty version as a released client does, which resizes no other link.
func (l linked) emptyAsReleased() {
	l.w.ApplyAsReleased(l.anchor.Shard(),
		&wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{Dir: uint64(l.anchor), Name: eggs.AnchorName}}},
		&wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{Dir: uint64(l.anchor), Name: eggs.AnchorName}}})
}

func (l linked) counts(want int64) {
	l.Helper()
	reportAll(l, l.c)
	root, err := l.c.Stat(l.Context(), eggs.Root)
	require.NoError(l, err)
	if root.Usage.Bytes != want {
		l.Fatalf("the root counts %d bytes, want %d", root.Usage.Bytes, want)
	}
}

// TestLinksFollowSize: only the name through which a released client wrote got the new size, so the total was wrong for
// good once that name was removed. The other name has moved meanwhile, of which the anchor is not told either.
func TestLinksFollowSize(t *testing.T) {
	l := newLinked(t)
	require.NoError(t, l.c.ResizeLink(t.Context(), l.a, "x", l.anchor, 0))
	l.emptyAsReleased()
	l.w.MoveAsReleased(l.b, "y", eggs.Root, "z")
	require.NoError(t, l.c.Unlink(t.Context(), l.a, "x", 0))
	l.counts(0)
	memcluster.Put(t, l.c, l.anchor, eggs.AnchorName, 30)
	l.counts(30)
	l.emptyAsReleased()
	l.counts(0)
	memcluster.Check(t, l.c)
}

// TestWriterDiesBeforePublish: a link returns to the size of its file. A larger one stays reserved for a while.
func TestWriterDiesBeforePublish(t *testing.T) {
	l := newLinked(t)
	require.NoError(t, l.c.ResizeLink(t.Context(), l.b, "y", l.anchor, 0))
	l.counts(20)
	require.NoError(t, l.c.ResizeLink(t.Context(), l.b, "y", l.anchor, 100))
	l.counts(110)
	l.w.Advance(time.Minute)
	l.counts(20)
}
