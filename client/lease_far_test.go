package client_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/lease"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// dirApart makes a directory in another shard than that of other.
func dirApart(t *testing.T, c client.API, parent, other eggs.InodeID) eggs.InodeID {
	for i := 0; ; i++ {
		if dir := mkdir(t, c, parent, fmt.Sprint("apart", i)); dir.Shard() != other.Shard() {
			return dir
		}
	}
}

// TestRandomFarFiles: caches agree with the shards while files are moved, linked and changed by any kind of client.
func TestRandomFarFiles(t *testing.T) {
	needs.Time(t)
	for s := range seed.Runs(t, 6) {
		bubble.Run(t, func(t *testing.T) {
			randomFarFiles(t, memcluster.New(t, memcluster.Config{Network: inMemory(t)}), rand.New(rand.NewPCG(s, 1)))
		})
	}
}

func randomFarFiles(t *testing.T, w *memcluster.World, rng *rand.Rand) {
	plain := w.Client()
	all := []*client.Client{
		w.ClientWith(client.Options{Lease: true}), w.ClientWith(client.Options{WriteBehind: true}), plain,
	}
	dirs := []eggs.InodeID{mkdir(t, plain, eggs.Root, "a"), mkdir(t, plain, eggs.Root, "b")}
	dirs = append(dirs, dirApart(t, plain, eggs.Root, dirs[0]))
	agree := func(got *client.Attr) {
		t.Helper()
		want, err := plain.Stat(bg, got.ID)
		if must(t, err); !reflect.DeepEqual(*got, want) {
			t.Fatalf("cached %+v\nstored %+v", *got, want)
		}
	}
	for range 400 {
		c, dir, toDir := all[rng.IntN(3)], dirs[rng.IntN(3)], dirs[rng.IntN(3)]
		name, to := fmt.Sprint(rng.IntN(3)), fmt.Sprint(rng.IntN(3))
		e, err := c.Lookup(bg, dir, name)
		if eggs.KindOf(err) == eggs.NotExist {
			put(t, plain, dir, name, nil)
			continue
		}
		must(t, err)
		switch rng.IntN(10) {
		case 0, 1:
			err = c.Rename(bg, dir, name, toDir, to, false)
		case 2:
			_, err = c.Link(bg, dir, name, toDir, to)
		case 3:
			err = c.Unlink(bg, dir, name, 0)
		case 4:
			err = c.SetXattr(bg, e.Attr.ID, "user.x", []byte(to), false, false)
		case 5:
			w.Elect(e.Target.Shard().Group(), rng.IntN(len(w.Nodes)))
		default:
			*e.Attr, err = c.SetAttr(bg, e.Attr.ID, client.SetAttr{Mode: new(rng.Uint32N(0o777))})
			must(t, err)
			agree(e.Attr)
		}
		if eggs.KindOf(err) != eggs.Exist {
			must(t, err)
		}
		reader := all[min(rng.IntN(3), 1)]
		a, err := reader.Stat(bg, e.Attr.ID)
		must(t, err)
		agree(&a)
		entries, _, _, err := reader.ReadDir(bg, toDir, 0, 10, true)
		must(t, err)
		for _, e := range entries {
			agree(e.Attr)
		}
		time.Sleep(time.Duration(rng.IntN(100)) * time.Millisecond)
	}
	must(t, all[1].Sync(bg))
}

// TestDeferredChangeOfOlderFile: a stat by id sees it, also at a new leader, and recalls no other directory.
func TestDeferredChangeOfOlderFile(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, other := newCluster(t, memcluster.Config{Network: inMemory(t)})
		c := w.ClientWith(client.Options{WriteBehind: true})
		var files []eggs.InodeID
		for _, name := range []string{"a", "b"} {
			dir := mkdir(t, other, eggs.Root, name)
			files = append(files, put(t, other, dir, "f", nil))
			_, err := c.Lookup(bg, dir, "f")
			must(t, err)
		}
		if files[0].Shard() != files[1].Shard() {
			t.Fatal("the files are in two shards")
		}
		time.Sleep(time.Minute)
		shown := make([]client.Attr, 2)
		for i, id := range files {
			_, first := c.SetAttr(bg, id, client.SetAttr{Mode: new(uint32(0o640))})
			a, err := c.SetAttr(bg, id, client.SetAttr{Mode: new(uint32(0o600)), UID: new(uint32(7))})
			must(t, cmp.Or(first, err))
			shown[i] = a
		}
		if n, _ := c.Deferred(); n != 2 {
			t.Fatalf("%d changes were deferred", n)
		}
		for i, id := range files {
			before := w.Recalls()
			a, err := other.Stat(bg, id)
			if must(t, err); !reflect.DeepEqual(a, shown[i]) || a.Versioning.History.Mode != 1 {
				t.Fatalf("shown %+v\nstored %+v", shown[i], a)
			}
			if n := w.Recalls() - before; i == 0 && n != 1 {
				t.Errorf("%d recalls", n)
			}
			w.Elect(id.Shard().Group(), 0)
		}
	})
}

// TestLeasingStatIsChecked: it shows nothing of other volumes, and refuses what it cannot lease.
func TestLeasingStatIsChecked(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := newCluster(t, memcluster.Config{Network: inMemory(t)})
		put(t, c, eggs.Root, "f", nil)
		a, err := c.Link(bg, eggs.Root, "f", eggs.Root, "g")
		must(t, err)
		confined := w.ConfinedClient(memcluster.MakeVolume(t, c, eggs.Root, "v", nil), client.Options{})
		ask := func(c *client.Client, ids ...uint64) (*wire.ShardAnswer, error) {
			return c.Query(bg, &wire.ShardQuery{
				Shard: uint32(a.ID.Shard()), Query: &wire.ShardQuery_Stat{Stat: &wire.Stat{Ids: ids, Lease: true}},
			})
		}
		for _, by := range []*client.Client{c, confined} {
			ans, err := ask(by, uint64(a.ID), uint64(a.Anchor))
			must(t, err)
			for i := range 2 {
				if got := ans.GetStat().Leased[i]; (got.SizeVT() == 0) != (by == confined) {
					t.Errorf("confined %t: %v", by == confined, got)
				}
			}
		}
		_, err = ask(c, uint64(eggs.Root))
		wantKind(t, err, eggs.Invalid)
		_, err = ask(c, make([]uint64, lease.MaxBatch+1)...)
		wantKind(t, err, eggs.TooLarge)
	})
}
