package scenario

import (
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
	"eggsfs/wire"
)

// transientFile is a line of `eggs transient-files`.
type transientFile struct {
	ID, Name string
	Deadline time.Time
	Expired  bool
}

// expireScratchFiles expires the scratch files that a killed repairer has left, instead of waiting five minutes for
// their deadline. One with a later deadline stays, and fails the test.
func expireScratchFiles(t *testing.T, c *cluster.Cluster, files []transientFile) {
	t.Helper()
	for _, f := range files {
		if !strings.HasPrefix(f.Name, "repair of ") || f.Expired || time.Until(f.Deadline) > 5*time.Minute {
			continue
		}
		key, err := auth.LoadKey(c.Key())
		require.NoError(t, err)
		number, err := strconv.ParseUint(f.ID, 16, 64)
		require.NoError(t, err)
		id := eggs.InodeID(number)
		scrap := &wire.Scrap{File: number, Cookie: key.Cookie(id)}
		// This fails if the repairer is alive and has finished meanwhile.
		_, err = Library(t, c).Shard(t.Context(), id.Shard(), &wire.Verb{Verb: &wire.Verb_Scrap{Scrap: scrap}})
		t.Logf("expiring the scratch file %v: %v", id, err)
	}
}

// NothingIsLeft checks that when everything is removed and collected, there is no inode but the root, no file
// without a name, and no block.
func NothingIsLeft(t *testing.T, c *cluster.Cluster, mnt string) {
	t.Helper()
	begin := time.Now()
	Run(t, c, "policy", "set", "/", "snapshot=0")
	// In parallel across directories: the kernel serializes removals within one directory.
	Sh(t, `cd %s; find . -type f -print0 | shuf -z | xargs -0 -r -P 16 -n 64 rm -f
		rm -rf ./* ./.[!.]* 2>/dev/null; left=$(ls -A .); test -z "$left"`, mnt)
	removed := time.Now()
	deadline := time.Now().Add(7 * time.Minute) // `make long SUITE=e2e` leaves whole trees to collect
	for {
		_, gcErr := c.Eggs(t.Context(), "gc") // fails while gossip has not announced the disks of a restarted node
		var left []transientFile
		require.NoError(t, json.Unmarshal([]byte(Run(t, c, "-o", "json", "transient-files")), &left))
		blocks := 0
		for _, n := range c.Nodes() {
			blocks += len(BlocksBelow(t, n.Data+"/blocks"))
		}
		inShards := errors.New("not counted")
		if gcErr == nil && len(left) == 0 && blocks == 0 { // a node's collector may still be at the last directories
			inShards = c.CheckEmpty(t.Context())
		}
		if inShards == nil {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("left after removal and collection: %d blocks, transient files %+v, in shards: %v; gc: %v",
				blocks, left, inShards, gcErr)
		}
		expireScratchFiles(t, c, left)
		time.Sleep(time.Second)
	}
	Run(t, c, "check")
	t.Logf("nothing is left: removed in %s, collected in %s", removed.Sub(begin).Round(time.Millisecond),
		time.Since(removed).Round(time.Millisecond))
}
