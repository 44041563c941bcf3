package usage_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/usage"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// reportAll has every directory know what is below it.
func reportAll(t testing.TB, c client.Operator) {
	t.Helper()
	u := usage.NewReporter(usage.Config{Client: c, Interval: time.Millisecond})
	for round := 0; ; round++ {
		left, err := u.Round(t.Context())
		require.NoError(t, err)
		if left == 0 {
			return
		}
		if round == 1000 {
			t.Fatalf("%d directories are reported forever", left)
		}
	}
}

// counted walks a tree and fails unless each directory says what the walk counts.
func counted(t testing.TB, c client.API, dir eggs.InodeID) (u eggs.Usage) {
	t.Helper()
	for entries, err := range client.EntryPages(t.Context(), c, dir, 100, true) {
		require.NoError(t, err)
		for _, e := range entries {
			if !e.Target.IsDir() {
				u.Files++
				u.Bytes += e.Attr.Size
				continue
			}
			below := counted(t, c, e.Target)
			u.Directories += below.Directories + 1
			u.Files += below.Files
			u.Bytes += below.Bytes
		}
	}
	a, err := c.Stat(t.Context(), dir)
	require.NoError(t, err)
	if a.Usage != u {
		t.Errorf("directory %v says %+v; a walk counts %+v", dir, a.Usage, u)
	}
	return u
}

// TestUsage: whatever is done to a tree by several clients, while reporters lose answers and two of them do the same
// work, in the end each directory knows exactly what is below it.
func TestUsage(t *testing.T) {
	needs.Time(t)
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(time.Hour, 0))
	ctx, stop := context.WithCancel(t.Context())
	var reporters, users sync.WaitGroup
	for range 2 {
		u := usage.NewReporter(usage.Config{Client: w.Client(), Interval: 5 * time.Millisecond})
		reporters.Go(func() { u.Run(ctx) })
	}
	dirs := []eggs.InodeID{eggs.Root}
	for i := range 15 {
		dirs = append(dirs, memcluster.Mkdir(t, c, dirs[i/2], fmt.Sprint("d", i)))
	}
	for user := range 4 {
		c, rnd := w.Client(), rand.New(rand.NewSource(seed.Rand(t, uint64(user)).Int64()))
		users.Go(func() { play(t, w, c, dirs, rnd) })
	}
	users.Wait()
	stop()
	reporters.Wait()
	reportAll(t, c)
	if u := counted(t, c, eggs.Root); u.Files < 10 || u.Directories < 5 {
		t.Errorf("%+v is left: nothing is shown", u)
	}
	if countedRetained(t, c, eggs.Root) == 0 {
		t.Error("no old version is left: nothing is shown")
	}
	memcluster.Check(t, c)
	memcluster.Empty(t, c, eggs.Root)
	reportAll(t, c)
	if u := counted(t, c, eggs.Root); u != (eggs.Usage{}) {
		t.Errorf("an empty tree has %+v", u)
	}
	countedRetained(t, c, eggs.Root)
	memcluster.Check(t, c)
}

// play makes, replaces, moves, removes and brings back files and directories. What others have done meanwhile
// may refuse it.
func play(t *testing.T, w *memcluster.World, c *client.Client, dirs []eggs.InodeID, rnd *rand.Rand) {
	pick := func() eggs.InodeID { return dirs[rnd.Intn(len(dirs))] }
	for i := range 60 {
		dir, name := pick(), fmt.Sprint("f", rnd.Intn(6))
		var err error
		switch rnd.Intn(9) {
		case 0, 1, 2:
			var f client.Writer
			if f, err = c.Create(t.Context(), dir, name, client.CreateOptions{}); err == nil {
				f.Write(make([]byte, rnd.Intn(300)))
				_, err = f.Close(t.Context())
			}
		case 3:
			err = c.Unlink(t.Context(), dir, name, 0)
		case 4, 5:
			err = c.Rename(t.Context(), dir, name, pick(), fmt.Sprint("f", rnd.Intn(6)), false)
		case 6: // a directory with all that is below it
			from := fmt.Sprint("d", rnd.Intn(15))
			err = c.Rename(t.Context(), dir, from, pick(), fmt.Sprint("d", rnd.Intn(15)), false)
		case 7:
			var all []client.Version
			if all, err = c.Versions(t.Context(), dir, name); err == nil && len(all) > 0 {
				err = c.Undelete(t.Context(), dir, all[0], name, true)
			}
		case 8:
			w.Lose(wire.MethodShard, 1+rnd.Intn(2))
			_, err = c.Symlink(t.Context(), dir, fmt.Sprint("l", i), "somewhere", client.CreateOptions{})
		}
		switch eggs.KindOf(err) {
		case eggs.Other, eggs.NotExist, eggs.Exist, eggs.Conflict, eggs.IsDir, eggs.NotDir, eggs.NotEmpty, eggs.Loop, eggs.ReadOnly:
		default:
			t.Errorf("%v", err)
		}
	}
}

// TestUsageBacksOff: a directory that changes all the time is reported less and less often, as each report is an entry
// in the logs of those above it, and immediately once it is idle.
func TestUsageBacksOff(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	d := memcluster.Mkdir(t, c, eggs.Root, "d")
	reportAll(t, c)
	u := usage.NewReporter(usage.Config{Client: c, Interval: time.Hour})
	for i := range 10 {
		memcluster.Put(t, c, d, fmt.Sprint(i), 10)
		before := w.Count(wire.MethodShard)
		_, err := u.Round(t.Context())
		require.NoError(t, err)
		if sent := w.Count(wire.MethodShard) - before; sent > 0 != (i == 0) {
			t.Errorf("round %d sent %d requests", i, sent)
		}
	}
	for range 3 { // it is idle: a report, a receipt, nothing
		_, err := u.Round(t.Context())
		require.NoError(t, err)
	}
	if left, err := u.Round(t.Context()); left != 0 || err != nil {
		t.Errorf("%d directories are still to be reported, %v", left, err)
	}
	counted(t, c, eggs.Root)
}

// TestUsageUnanswered: what could not be reported is not forgotten.
func TestUsageUnanswered(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	d := memcluster.Mkdir(t, c, eggs.Root, "d")
	memcluster.Put(t, c, d, "f", 10)
	w.Refuse(wire.MethodShard, 1, eggs.E("test", eggs.Invalid, "not today"))
	u := usage.NewReporter(usage.Config{Client: c})
	if left, err := u.Round(t.Context()); left != 1 || !errors.Is(err, eggs.Invalid) {
		t.Fatalf("%d left, %v", left, err)
	}
	reportAll(t, c)
	counted(t, c, eggs.Root)
}
