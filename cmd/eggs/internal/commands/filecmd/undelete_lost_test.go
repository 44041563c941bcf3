package filecmd

import (
	"fmt"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// After a restore from a backup, undelete replaced a lost version by another lost one.
func TestUndeleteAvoidsLostVersions(t *testing.T) {
	ctx, o := t.Context(), &cli.Options{Quiet: true, Output: "json"}
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{Nodes: 3, Disks: 2}, memcluster.Policy(time.Hour, 0))
	intact := map[string]eggs.InodeID{}
	for _, name := range []string{"named", "below", "hopeless"} {
		if name != "hopeless" {
			intact[name] = memcluster.Put(t, c, eggs.Root, name, 50_000)
		}
		for _, known := range []bool{false, true} {
			w.LoseContent(c, memcluster.Put(t, c, eggs.Root, name, 50_000), known)
		}
	}
	w.Advance(2 * time.Minute) // the deletions are an event of their own
	for _, name := range []string{"named", "below", "hopeless"} {
		require.NoError(t, c.Unlink(ctx, eggs.Root, name, 0))
	}
	versions, err := c.Versions(ctx, eggs.Root, "named")
	require.NoError(t, err)
	for _, x := range []struct {
		path string
		r    undelete.Options
		want int
	}{
		{"/named", undelete.Options{At: versions[2].From}, cli.ExitFailure},
		{"/named", undelete.Options{}, cli.ExitOK},
		{"/", undelete.Options{Recursive: true}, cli.ExitPartly},
	} {
		if got := cli.Report(undeletePaths(ctx, o, cli.ClusterTree(c), []string{x.path}, x.r, "")); got != x.want {
			t.Errorf("undelete %s %+v: exit code %d, want %d", x.path, x.r, got, x.want)
		}
	}
	intact["current"] = memcluster.Put(t, c, eggs.Root, "current", 50_000)
	w.LoseContent(c, memcluster.Put(t, c, eggs.Root, "current", 50_000), true)
	w.Shard(eggs.Root.Shard()).TakeBad()
	r := undelete.Options{Replace: true, ReplaceLost: true}
	for range 2 {
		require.NoError(t, undeletePaths(ctx, o, cli.ClusterTree(c), []string{"/"}, r, ""))
	}
	for _, name := range []string{"named", "below", "hopeless", "current"} {
		if e, _ := c.Lookup(ctx, eggs.Root, name); e.Target != intact[name] {
			t.Errorf("%s is %v, want %v", name, e.Target, intact[name])
		}
	}
}

// A large restore stops asking for each file once it knows that the cluster has lost none. An old version counts too.
func TestManyChecksAskAllShardsOnce(t *testing.T) {
	for _, isLost := range []bool{false, true} {
		t.Run(fmt.Sprint("lost=", isLost), func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				ctx := t.Context()
				cfg := memcluster.Config{Nodes: 3, Disks: 2, Network: memnet.New(1).Host("10.0.0.1")}
				w, c := memcluster.NewWithPolicy(t, cfg, memcluster.Policy(time.Hour, 0))
				stat := func(name string) *client.Attr {
					a, err := c.Stat(ctx, memcluster.Put(t, c, eggs.Root, name, 50_000))
					require.NoError(t, err)
					return &a
				}
				intact, deleted := stat("intact"), stat("deleted")
				if isLost {
					w.LoseContent(c, deleted.ID, true)
					w.Shard(eggs.Root.Shard()).TakeBad()
				}
				require.NoError(t, c.Unlink(ctx, eggs.Root, "deleted", 0))
				l, _, err := avoidLostVersions(ctx, c, nil, &undelete.Options{})
				require.NoError(t, err)
				for range checksBeforeSurvey {
					_, err := l.isLost(ctx, "/intact", intact)
					require.NoError(t, err)
				}
				time.Sleep(time.Second)
				before := w.Count(wire.MethodShardQuery)
				got, err := l.isLost(ctx, "/deleted", deleted)
				require.NoError(t, err)
				if hasAsked := w.Count(wire.MethodShardQuery) > before; got != isLost || hasAsked != isLost {
					t.Errorf("lost: %v; asked its shard: %v", got, hasAsked)
				}
			})
		})
	}
}
