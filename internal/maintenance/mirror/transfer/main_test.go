package transfer

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/model/share"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/testtree"
	"eggsfs/wire"
)

// mirrorHost is the address from which the mirror reaches the source.
const mirrorHost = "127.0.0.2"

// site is a cluster with a volume.
type site struct {
	w    *memcluster.World
	net  *memnet.Network
	c    *client.Client
	root eggs.InodeID
	base treesync.Tree
}

// pair is a source and its guarded replica.
type pair struct {
	*testing.T
	source, replica site
	puller          *client.Client // of the source, with a confined key
	writer          *mirrors.Writer
	snapshots       int
	noise           uint64

	rate     int64
	forced   []string
	outdated []eggs.InodeID

	interrupted bool
}

// spans returns a policy with one class of spans.
func spans(size uint64, d, p uint32) *wire.Policies {
	return &wire.Policies{Span: &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: size, D: d, P: p}}}}
}

func newSite(t *testing.T, p *wire.Policies) site {
	s := site{net: memnet.New(1)}
	s.w, s.c = memcluster.NewWithPolicy(t, memcluster.Config{Network: s.net.Host("127.0.0.1")}, p)
	quota := &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: 1 << 40}}
	s.root = memcluster.MakeVolume(t, s.c, eggs.Root, "v", quota)
	return s
}

// onPair runs a test on the fake clock. The spans of the two sites have different sizes.
func onPair(t *testing.T, f func(*pair)) {
	onPairWith(t, spans(256<<10, 1, 0), spans(400<<10, 1, 0), f)
}

func onPairWith(t *testing.T, source, replica *wire.Policies, f func(*pair)) {
	bubble.Run(t, func(t *testing.T) {
		p := &pair{T: t, source: newSite(t, source), replica: newSite(t, replica)}
		p.puller = p.source.w.ConfinedClient(p.source.root, client.Options{Network: p.source.net.Host(mirrorHost)})
		var err error
		p.writer, err = mirrors.Follow(t.Context(), p.replica.c, &wire.Mirror{
			Volume: uint64(p.replica.root), SourceAddresses: []string{"127.0.0.1:1"}, SourcePath: "/", MaxLagNs: 1e12,
		})
		require.NoError(t, err)
		f(p)
	})
}

func (p *pair) snapshot(ctx context.Context, c *client.Client, root eggs.InodeID) treesync.Tree {
	p.Helper()
	p.snapshots++
	made, err := c.MakeSnapshot(ctx, root, fmt.Sprint("s", p.snapshots), client.SnapshotOptions{})
	require.NoError(p, err)
	return treesync.Tree{View: c.InSnapshot(made), Root: root}
}

// begin returns the source's snapshot for a round.
func (p *pair) begin() treesync.Tree { return p.snapshot(p.Context(), p.puller, p.source.root) }

// cost is what an Apply has read from the source, as counted by Content, the network and the disks.
type cost struct {
	*Content
	traffic, gets int
}

func (p *pair) meter() (traffic, gets int) {
	for _, d := range p.source.w.Disks() {
		gets += d.Gets()
	}
	return p.source.net.Traffic(mirrorHost).StreamBytes, gets
}

// apply makes one attempt at a round.
func (p *pair) apply(ctx context.Context, next treesync.Tree, o treesync.ApplyOptions) (cost, error) {
	p.Helper()
	changes, err := treesync.Diff(p.Context(), p.source.base, next, treesync.DiffOptions{Force: p.forced})
	require.NoError(p, err)
	defer changes.Close()
	c, err := New(p.writer.Context(p.Context()), Config{
		Source: p.puller, Replica: p.replica.c, SourceBase: p.source.base, ReplicaBase: p.replica.base,
		Rate: p.rate, Outdated: p.outdated, Volume: p.replica.root, Interrupted: p.interrupted,
	}, changes)
	require.NoError(p, err)
	o.Source, o.Content, o.Mirror = p.puller, c, true
	traffic, gets := p.meter()
	to := treesync.Destination{Client: p.replica.c, Dir: p.replica.root}
	err = treesync.Apply(p.writer.Context(ctx), changes, to, o)
	trafficAfter, getsAfter := p.meter()
	return cost{c, trafficAfter - traffic, getsAfter - gets}, err
}

// end makes a round the base.
func (p *pair) end(next treesync.Tree) {
	p.source.base, p.replica.base = next, p.snapshot(p.writer.Context(p.Context()), p.replica.c, p.replica.root)
}

// complete applies and ends a round.
func (p *pair) complete(next treesync.Tree) cost {
	p.Helper()
	c, err := p.apply(p.Context(), next, treesync.ApplyOptions{})
	require.NoError(p, err)
	p.end(next)
	return c
}

// round runs a round, and compares the result with the source.
func (p *pair) round() cost {
	p.Helper()
	c := p.complete(p.begin())
	p.expectEqual()
	return c
}

func (p *pair) expectEqual() {
	p.Helper()
	if got, want := p.describe(p.replica.base), p.describe(p.source.base); got != want {
		p.Fatalf("the replica has\n%s\nthe source has\n%s", got, want)
	}
}

func (p *pair) expectTransferred(c cost, want int64) {
	p.Helper()
	if c.Transferred() != want || want == 0 && c.gets > 0 {
		p.Fatalf("%d bytes were transferred with %d reads of disks, want %d", c.Transferred(), c.gets, want)
	}
}

// describe returns a line for each path, with all that is mirrored.
func (p *pair) describe(tree treesync.Tree) string {
	lines := testtree.Describe(p, tree.View, testtree.List(p, tree.View, tree.Root), func(a *client.Attr) string {
		return fmt.Sprintf("%q %v", a.Xattrs, a.Policies.GetFiles())
	})
	return strings.Join(lines, "\n")
}

// random returns bytes that differ in each call.
func (p *pair) random(n int) []byte {
	p.noise++
	b, rng := make([]byte, n), seed.Content(p, p.noise)
	for i := 0; i < n; i += 61 {
		b[i] = byte(rng.Uint32())
	}
	return b
}

// create writes a file of the source.
func (p *pair) create(dir eggs.InodeID, name string, o client.CreateOptions, fill func(client.FileWriter)) {
	p.Helper()
	w, err := p.source.c.CreateFile(p.Context(), dir, name, o)
	require.NoError(p, err)
	fill(w)
	if o.Mtime != 0 {
		w.SetAttr(client.SetAttr{Mtime: &o.Mtime})
	}
	_, err = w.Close(p.Context())
	require.NoError(p, err)
}

func (p *pair) write(w io.Writer, data []byte) {
	p.Helper()
	_, err := w.Write(data)
	require.NoError(p, err)
}

func (p *pair) put(dir eggs.InodeID, name string, data []byte, o client.CreateOptions) {
	p.Helper()
	p.create(dir, name, o, func(w client.FileWriter) { p.write(w, data) })
}

func (p *pair) lookup(s site, dir eggs.InodeID, name string) *client.Attr {
	p.Helper()
	e, err := s.c.Lookup(p.Context(), dir, name)
	require.NoError(p, err)
	return e.Attr
}

func (p *pair) extents(s site, file *client.Attr) []share.Extent {
	p.Helper()
	all, _, err := share.Find(p.Context(), s.c.Query, &share.Source{ID: file.ID}, []share.Range{{Size: file.Size}}, nil)
	require.NoError(p, err)
	return all
}

// extend appends to a file of the source. The new version shares all spans of the old one, or with merge as many as a
// mount would.
func (p *pair) extend(dir eggs.InodeID, name string, data []byte, merge bool) {
	p.Helper()
	old := p.lookup(p.source, dir, name)
	if old.Anchor != 0 {
		dir, name = old.Anchor, eggs.AnchorName
	}
	p.create(dir, name, client.CreateOptions{Beside: old.ID}, func(w client.FileWriter) {
		src, extents := &share.Source{ID: old.ID}, p.extents(p.source, old)
		if merge {
			plan, err := share.PlanVersion(w, src, []share.Range{{Size: old.Size}}, old.Size+int64(len(data)))
			require.NoError(p, err)
			extents = plan.Extents
		}
		for _, x := range extents {
			require.NoError(p, w.Share(src, x))
		}
		r, err := p.source.c.Open(p.Context(), old.ID)
		require.NoError(p, err)
		defer r.Close()
		_, err = io.Copy(w, io.NewSectionReader(r, w.Size(), old.Size-w.Size()))
		require.NoError(p, err)
		p.write(w, data)
	})
}
