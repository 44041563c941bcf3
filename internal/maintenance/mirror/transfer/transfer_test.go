package transfer

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

var plain = client.CreateOptions{Mode: 0o644}

// TestAppend: an append to a file of 1 GiB costs less than 8 MiB of traffic with the source, whatever the span borders.
func TestAppend(t *testing.T) {
	onPairWith(t, spans(32<<20, 1, 0), spans(5<<20, 1, 0), func(p *pair) {
		chunk, mebibytes := p.random(1<<20), seed.Sample(6, 1024)
		p.create(p.source.root, "log", plain, func(w client.FileWriter) {
			for range mebibytes {
				p.write(w, chunk)
			}
		})
		if c := p.complete(p.begin()); c.traffic < mebibytes<<20 {
			p.Fatalf("the first round has only %d bytes of traffic", c.traffic)
		}
		p.extend(p.source.root, "log", p.random(100_000), true)
		c := p.round()
		p.expectTransferred(c, 100_000)
		if c.traffic > 1<<20 || c.Shared() != int64(mebibytes)<<20 {
			p.Fatalf("%d bytes of traffic, %d bytes shared", c.traffic, c.Shared())
		}
	})
}

// TestRename: a renamed tree, swapped names and new attributes transfer no content.
func TestRename(t *testing.T) {
	onPair(t, func(p *pair) {
		c, ctx, root := p.source.c, p.Context(), p.source.root
		dir := memcluster.Mkdir(p, c, memcluster.Mkdir(p, c, root, "a"), "sub")
		for _, size := range []int{0, 10, 16 << 10, 110_000, 1200 << 10} {
			p.put(dir, fmt.Sprint(size), p.random(size), plain)
		}
		for _, name := range []string{"x", "y", "touched"} {
			p.put(root, name, p.random(50_000), plain)
		}
		total := p.round().Transferred()
		require.NoError(p, c.Rename(ctx, root, "a", root, "b", true))
		require.NoError(p, c.Exchange(ctx, root, "x", "y"))
		_, err := c.SetAttr(ctx, p.lookup(p.source, root, "touched").ID, client.SetAttr{Mtime: new(eggs.Time(5))})
		require.NoError(p, err)
		cost := p.round()
		if p.expectTransferred(cost, 0); cost.Shared() != total-50_000 {
			p.Fatalf("%d of %d bytes are shared", cost.Shared(), total)
		}
	})
}

// TestResume: a repeated Apply transfers only the rest. In a first round that is also how a resync compares.
func TestResume(t *testing.T) {
	const files, size = 6, 30_000
	onPair(t, func(p *pair) {
		for range 2 { // new files, then new versions
			for i := range files {
				p.put(p.source.root, fmt.Sprint(i), p.random(size), plain)
			}
			next, written := p.begin(), 0
			ctx, cancel := context.WithCancel(p.Context())
			p.rate = size // one file at a time
			_, err := p.apply(ctx, next, treesync.ApplyOptions{Done: func(a treesync.Action) {
				if !a.IsDir {
					if written++; written == 2 {
						cancel()
					}
				}
			}})
			if cancel(); err == nil {
				p.Fatal("Apply was not interrupted")
			}
			p.expectTransferred(p.complete(next), (files-2)*size)
			p.expectEqual()
		}
	})
}

// TestFailures: only a file that a working source has lost is unreadable. An outage or a lost token ends Apply.
func TestFailures(t *testing.T) {
	onPair(t, func(p *pair) {
		p.put(p.source.root, "lost", p.random(30_000), plain)
		for _, d := range p.source.w.Disks() {
			d.Lose()
		}
		p.put(p.source.root, "intact", p.random(30_000), plain)
		next := p.begin()
		var failed []string
		o := treesync.ApplyOptions{Failed: func(path string, err error) error {
			failed = append(failed, fmt.Sprint(path, " ", IsUnreadable(err)))
			return nil
		}}
		expect := func(kind eggs.Kind, want string) {
			p.Helper()
			failed = nil
			_, err := p.apply(p.Context(), next, o)
			got := eggs.KindOf(err)
			if got == eggs.Timeout { // the deadline of a read may pass during an attempt, or between two
				got = eggs.Unavailable
			}
			if slices.Sort(failed); got != kind || (err == nil) != (kind == eggs.Other) || IsUnreadable(err) ||
				fmt.Sprint(failed) != want {
				p.Fatalf("got %v and the failures %v, want %v and %s", err, failed, kind, want)
			}
		}
		failDisks := func(err error, nodeIsUp bool) {
			for _, d := range p.source.w.Disks() {
				d.Fail(err)
			}
			p.source.w.Nodes[len(p.source.w.Nodes)-1].Declare(nodeIsUp)
			p.source.w.Publish()
			synctest.Wait()
		}
		failDisks(eggs.E("", eggs.Unavailable, "not served"), false)
		expect(eggs.Unavailable, "[]")
		failDisks(eggs.E("", eggs.Unavailable, "not served"), true)
		expect(eggs.Other, "[intact true lost true]")
		failDisks(nil, true)
		expect(eggs.Other, "[lost true]")
		p.lookup(p.replica, p.replica.root, "intact")

		p.put(p.source.root, "lost", p.random(500<<10), plain)
		next = p.begin()
		_, err := p.replica.c.TakeOverMirror(p.Context(), p.replica.root)
		require.NoError(p, err)
		expect(eggs.Permission, "[]")
	})
}
