package client_test

import (
	"fmt"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/atime"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

const unreadSince = eggs.Time(1e9)

func putUnread(t *testing.T, c client.API, dir eggs.InodeID, name string) eggs.InodeID {
	w, err := c.Create(t.Context(), dir, name, client.CreateOptions{Mode: 0o644})
	must(t, err)
	w.SetAttr(client.SetAttr{Atime: new(unreadSince)})
	mustClose(t, w)
	return w.ID()
}

// Reading old files twice, on two clients, sends each id once. It empties no cache, and changes neither ctime nor
// snapshots.
func TestReadTimesOfDataSet(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := newCluster(t, memcluster.Config{Nodes: 1, Disks: 1, Network: inMemory(t)})
		ctx, count := t.Context(), seed.Sample(t, 1500, 10_000)
		dir := mkdir(t, c, eggs.Root, "data")
		var files []eggs.InodeID
		for i := range count {
			files = append(files, putUnread(t, c, dir, fmt.Sprint(i)))
		}
		snapshot := func(name string) client.API {
			s, err := c.MakeSnapshot(ctx, dir, name, client.SnapshotOptions{})
			must(t, err)
			return c.InSnapshot(s)
		}
		before := snapshot("before")
		readers := []*client.Client{w.ClientWith(client.Options{Lease: true}), w.ClientWith(client.Options{Lease: true})}
		for _, r := range readers {
			for i := range files {
				_, err := r.Lookup(ctx, dir, fmt.Sprint(i))
				must(t, err)
			}
		}
		sent := w.Count(wire.MethodShard)
		for _, r := range append(readers, readers...) {
			for _, id := range files {
				get(t, r, id)
			}
			time.Sleep(11 * time.Second)
		}
		if n := w.Count(wire.MethodShard) - sent; n > count*3/2/atime.MaxFiles+1 { // each round sends one batch that is not full
			t.Errorf("%d requests for %d files", n, count)
		}
		stored, err := c.StatMany(ctx, files)
		must(t, err)
		after := snapshot("after")
		shown, err := after.StatMany(ctx, files)
		must(t, err)
		original, err := before.StatMany(ctx, files)
		must(t, err)
		queries := w.Count(wire.MethodShardQuery)
		for i, id := range files {
			cached, err := readers[1].Stat(ctx, id)
			must(t, err)
			if stored[i].Atime == unreadSince || cached.Atime != stored[i].Atime || shown[i].Atime != unreadSince {
				t.Fatalf("access times: stored %v, cached %v, snapshot %v", stored[i].Atime, cached.Atime, shown[i].Atime)
			}
			if stored[i].Ctime != original[i].Ctime {
				t.Fatalf("the ctime was %v, and is %v", original[i].Ctime, stored[i].Ctime)
			}
		}
		if n := w.Count(wire.MethodShardQuery) - queries; n > 0 {
			t.Errorf("%d files have left the cache", n)
		}
		interval, _ := client.IntervalOf(before, after)
		must(t, interval.Changes(ctx, 0, func(changes *wire.InodeChanges) error {
			if len(changes.Files) > 0 {
				return fmt.Errorf("%d files have changed", len(changes.Files))
			}
			return nil
		}))
		memcluster.Check(t, c)
	})
}

// Close records the reads of a short program.
func TestReadTimesByCaller(t *testing.T) {
	type use func(t *testing.T, c *client.Client, a *client.Attr)
	read := func(t *testing.T, c *client.Client, a *client.Attr) { get(t, c, a.ID) }
	for name, x := range map[string]struct {
		options  client.Options
		use      use
		recorded bool
	}{
		"a read":       {use: read, recorded: true},
		"write-behind": {options: client.Options{WriteBehind: true}, use: read, recorded: true},
		"noatime":      {options: client.Options{NoAtime: true}, use: read},
		"a past time":  {use: func(t *testing.T, c *client.Client, a *client.Attr) { get(t, c.At(a.Ctime), a.ID) }},
		"a snapshot": {use: func(t *testing.T, c *client.Client, a *client.Attr) {
			s, err := c.MakeSnapshot(t.Context(), eggs.Root, "s", client.SnapshotOptions{})
			must(t, err)
			get(t, c.InSnapshot(s), a.ID)
		}},
		"a copy": {recorded: true, use: func(t *testing.T, c *client.Client, a *client.Attr) {
			w, err := c.CreateCopy(t.Context(), a, eggs.Root, "copy", client.CreateOptions{})
			must(t, err)
			mustClose(t, w)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w, c := newCluster(t, memcluster.Config{Nodes: 1, Disks: 1})
			a, err := c.Stat(t.Context(), putUnread(t, c, eggs.Root, "f"))
			must(t, err)
			short := w.ClientWith(x.options)
			x.use(t, short, &a)
			must(t, short.Close())
			a, err = c.Stat(t.Context(), a.ID)
			must(t, err)
			if lost := short.Counters().LostReads; (a.Atime != unreadSince) != x.recorded || lost != 0 {
				t.Errorf("the access time is %v, and %d reads are lost", a.Atime, lost)
			}
		})
	}
}
