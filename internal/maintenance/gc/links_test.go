package gc_test

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/testtree"
	"eggsfs/wire"
)

// linked is a file with the names /a/x and /b/y, in different shards, and with one old version.
type linked struct {
	*testing.T
	w            *memcluster.World
	c            *client.Client
	a, b, anchor eggs.InodeID
	blocks       int // of one version
}

func withLinked(t *testing.T, keep time.Duration, f func(linked)) {
	inBubble(t, memcluster.Policy(keep, 0), func(t *testing.T, w *memcluster.World, c *client.Client) {
		l := linked{T: t, w: w, c: c, a: memcluster.Mkdir(t, c, eggs.Root, "a")}
		memcluster.Apart(t, c, l.a)
		l.b = memcluster.Mkdir(t, c, eggs.Root, "b")
		memcluster.Put(t, c, l.a, "x", sharedSize)
		file, err := c.Link(bg, l.a, "x", l.b, "y")
		require.NoError(t, err)
		l.anchor, l.blocks = file.Anchor, w.Blocks()
		memcluster.Put(t, c, l.anchor, eggs.AnchorName, sharedSize+1)
		f(l)
	})
}

// unlinkOnly removes names as a released client does, which sends no DropLink.
func (l linked) unlinkOnly(dir eggs.InodeID, names ...string) {
	l.Helper()
	var verbs []*wire.Verb
	for _, name := range names {
		verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_Unlink{Unlink: &wire.Unlink{Dir: uint64(dir), Name: name}}})
	}
	l.w.ApplyAsReleased(dir.Shard(), verbs...)
}

func (l linked) wantLinks(dir eggs.InodeID, name string, want int) {
	l.Helper()
	e, err := l.c.Lookup(bg, dir, name)
	if require.NoError(l, err); int(e.Attr.Links) != want {
		l.Errorf("%s has %d links, want %d", name, e.Attr.Links, want)
	}
}

func (l linked) wantVersions(n int) {
	l.Helper()
	if got := l.w.Blocks(); got != n*l.blocks {
		l.Errorf("the disks have %d blocks, want the %d of %d versions", got, n*l.blocks, n)
	}
}

func (l linked) wantAnchors(n uint64) {
	l.Helper()
	if got := memcluster.Count(l, l.c).Anchors; got != n {
		l.Errorf("there are %d anchors, want %d", got, n)
	}
}

// TestEndedLinksAreDelivered: the collector corrects the counts after a client that knows nothing of links, keeps the
// removed links and the old versions by the policy, and then leaves nothing.
func TestEndedLinksAreDelivered(t *testing.T) {
	needs.Time(t)
	withLinked(t, time.Hour, func(l linked) {
		l.unlinkOnly(l.b, "y")
		l.wantLinks(l.a, "x", 2)
		if r := collectAll(l, newCollector(l.c)); r.Links != 1 {
			l.Errorf("%+v, want one link", r)
		}
		l.wantLinks(l.a, "x", 1)
		l.wantVersions(2)
		versions, err := l.c.Versions(bg, l.b, "y")
		require.NoError(l, err)
		if got := testtree.Read(l.T, l.c, versions[len(versions)-1].Target); !bytes.Equal(got, make([]byte, sharedSize+1)) {
			l.Errorf("the removed link has %d bytes", len(got))
		}

		l.w.Advance(2 * time.Hour)
		collectAll(l, newCollector(l.c))
		l.wantVersions(1)
		l.unlinkOnly(l.a, "x")
		collectAll(l, newCollector(l.c))
		l.w.Advance(2 * time.Hour)
		if r := collectAll(l, newCollector(l.c)); r.Directories != 0 {
			l.Errorf("%+v: an anchor is counted as a directory", r)
		}
		l.wantVersions(0)
		l.wantAnchors(0)
	})
}

// withoutShard is a client that cannot change one shard.
type withoutShard struct {
	*client.Client
	down  eggs.ShardID
	tries atomic.Int32
}

func (c *withoutShard) Shard(ctx context.Context, s eggs.ShardID, verbs ...*wire.Verb) (*wire.ShardReply, error) {
	if s == c.down && len(verbs) > 0 && verbs[0].GetDropLink() != nil {
		c.tries.Add(1)
		return nil, eggs.E("", eggs.Unavailable, "no majority")
	}
	return c.Client.Shard(ctx, s, verbs...)
}

// TestEndedLinksOfUnavailableShard: the links of a shard that does not answer stay listed, cost one request in a round,
// and do not hold up the others.
func TestEndedLinksOfUnavailableShard(t *testing.T) {
	withLinked(t, time.Hour, func(l linked) {
		const many = 70 // more than a request
		for i := range many {
			_, err := l.c.Link(bg, l.a, "x", l.b, fmt.Sprint(i))
			require.NoError(l, err)
			l.unlinkOnly(l.b, fmt.Sprint(i))
		}
		memcluster.Put(l, l.c, l.b, "own", 1)
		_, err := l.c.Link(bg, l.b, "own", l.b, "other")
		require.NoError(l, err)
		l.unlinkOnly(l.b, "other")

		c := &withoutShard{Client: l.c, down: l.anchor.Shard()}
		r, err := newCollector(c).CollectAll(bg)
		if wantKind(l.T, "the collection", err, eggs.Unavailable); r.Links != 1 || c.tries.Load() != 2 {
			l.Errorf("%+v after %d requests in two rounds", r, c.tries.Load())
		}
		l.wantLinks(l.b, "own", 1)
		l.wantLinks(l.a, "x", 2+many)
		collectAll(l, newCollector(l.c))
		l.wantLinks(l.a, "x", 2)
	})
}

// refusingLinks is a client whose shards refuse DropLink for all stubs but one.
type refusingLinks struct {
	*client.Client
	except uint64
}

func (c refusingLinks) Shard(ctx context.Context, s eggs.ShardID, verbs ...*wire.Verb) (*wire.ShardReply, error) {
	for _, v := range verbs {
		if drop := v.GetDropLink(); drop != nil && drop.Stub != c.except {
			return nil, eggs.E("", eggs.Corrupt, "damaged")
		}
	}
	return c.Client.Shard(ctx, s, verbs...)
}

// TestEndedLinksBehindRefusedOnes: links that stay listed hide neither the rest of their request nor the next page.
func TestEndedLinksBehindRefusedOnes(t *testing.T) {
	withLinked(t, time.Hour, func(l linked) {
		const many = 1002
		var c refusingLinks
		for first := 0; first < many; first += many / 6 {
			var add []*wire.Verb
			var names []string
			for i := range many / 6 {
				names = append(names, fmt.Sprint(first+i))
				add = append(add, &wire.Verb{Verb: &wire.Verb_AddLink{
					AddLink: &wire.AddLink{Dir: uint64(l.a), Name: names[i], Anchor: uint64(l.anchor)},
				}})
			}
			reply, err := l.c.Shard(bg, l.a.Shard(), add...)
			require.NoError(l, err)
			c = refusingLinks{l.c, reply.Results[len(add)-1].GetStub().Id}
			l.unlinkOnly(l.a, names...)
		}
		r, err := newCollector(c).CollectAll(bg)
		if wantKind(l.T, "the collection", err, eggs.Unavailable); r.Links != 1 || r.Failed != many-1 {
			l.Errorf("%+v, want 1 link and %d failures", r, many-1)
		}
	})
}

// TestPurgeOfLinks: 'eggs gc --now' frees the versions of a file with hard links unless a name elsewhere has them.
func TestPurgeOfLinks(t *testing.T) {
	needs.Time(t)
	for _, x := range []struct {
		say              string
		removed, purged  []string
		versions, anchor int
	}{
		{"a name outside keeps the history", nil, []string{"a"}, 2, 1},
		{"also that of a removed link", []string{"a"}, []string{"a"}, 2, 1},
		{"all names are found", nil, []string{"a", "b"}, 1, 1},
		{"a removed link outside keeps the history", []string{"b"}, []string{"a"}, 2, 1},
		{"also if no name is left", []string{"a", "b"}, []string{"b"}, 2, 1},
		{"the removed link is found first", []string{"b"}, []string{"b", "a"}, 1, 1},
		{"the removed link is found last", []string{"b"}, []string{"a", "b"}, 1, 1},
		{"all links are removed", []string{"a", "b"}, []string{"a", "b"}, 0, 0},
		{"the whole tree", []string{"a", "b"}, []string{""}, 0, 0},
	} {
		t.Run(x.say, func(t *testing.T) {
			withLinked(t, time.Hour, func(l linked) {
				for _, dir := range x.removed {
					if dir == "a" {
						require.NoError(l, l.c.Unlink(bg, l.a, "x", 0))
					} else if len(x.removed) == 1 {
						require.NoError(l, l.c.Unlink(bg, l.b, "y", 0))
					} else {
						l.unlinkOnly(l.b, "y")
					}
				}
				purge := newCollector(l.c).NewPurge()
				for _, name := range x.purged {
					dir := eggs.Root
					if name == "" {
						dir = 0
					}
					_, err := purge.Collect(bg, dir, name)
					require.NoError(l, err)
				}
				l.wantVersions(x.versions)
				l.wantAnchors(uint64(x.anchor))
			})
		})
	}
}

// TestRegisteredAnchorStays: a program may hold a lock on a file whose names are all removed. That is no failure, and
// the anchor goes afterwards.
func TestRegisteredAnchorStays(t *testing.T) {
	withLinked(t, 0, func(l linked) {
		other := l.w.Client()
		_, err := other.SetLocks(bg, l.anchor, eggs.AnchorName, client.Flock, []client.LockRange{{End: 1, Write: true}})
		require.NoError(l, err)
		memcluster.Empty(l, l.c, eggs.Root)
		collectAll(l, newCollector(l.c))
		l.wantVersions(0)
		l.wantAnchors(1)
		require.NoError(l, other.Close())
		collectAll(l, newCollector(l.c))
		l.w.NothingLeft(l.c)
	})
}
