package scenario

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/ondisk"
	"eggsfs/wire"
)

// BlocksBelow returns the blocks below a folder.
func BlocksBelow(t *testing.T, folder string) []ondisk.Block {
	t.Helper()
	blocks, err := ondisk.Dir{Path: folder}.Blocks()
	require.NoError(t, err)
	return blocks
}

// ADisk returns the id and the folder of one of a node's disks.
func ADisk(t *testing.T, o *client.Client, n *cluster.Node, folder string) (eggs.DiskID, string) {
	t.Helper()
	st, err := o.ClusterStatus(context.Background())
	require.NoError(t, err)
	for _, s := range st.Nodes {
		for _, d := range s.Disks {
			if d.Path == filepath.Join(n.Data, "blocks", folder) {
				return eggs.DiskID(d.Id), d.Path
			}
		}
	}
	t.Fatalf("node %d has no disk %s", n.Index+1, folder)
	return 0, ""
}

func Fact(t *testing.T, o *client.Client, r *wire.CdcRequest) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_, err := o.CDC(ctx, r)
	require.NoError(t, err)
}

// FullestDisk returns the name of the node's block folder with the most blocks. Any given one may have none.
func FullestDisk(t *testing.T, n *cluster.Node) string {
	t.Helper()
	folders, err := filepath.Glob(n.Data + "/blocks/*")
	require.NoError(t, err)
	return filepath.Base(slices.MaxFunc(folders, func(a, b string) int {
		return len(BlocksBelow(t, a)) - len(BlocksBelow(t, b))
	}))
}

// FullAgain waits until `eggs explain` reports full redundancy for every file, and returns how long that took.
func FullAgain(t *testing.T, c *cluster.Cluster, limit time.Duration) time.Duration {
	t.Helper()
	began := time.Now()
	for {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		out, err := c.Eggs(ctx, "-o", "json", "explain", "-r", "/")
		cancel()
		var all []struct {
			Path string `json:"path"`
			Full bool   `json:"full_redundancy"`
		}
		bad := "explain: " + fmt.Sprint(err)
		if err == nil {
			require.NoError(t, json.Unmarshal([]byte(out), &all))
			bad = ""
			for _, x := range all {
				if !x.Full {
					bad = x.Path
				}
			}
		}
		if bad == "" && len(all) > 0 {
			return time.Since(began)
		}
		if time.Since(began) > limit {
			t.Fatalf("after %s: %s lacks full redundancy (of %d files)", limit, bad, len(all))
		}
		time.Sleep(500 * time.Millisecond)
	}
}
