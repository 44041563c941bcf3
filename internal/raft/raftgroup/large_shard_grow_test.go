//go:build grow

package raftgroup

import (
	"cmp"
	"os"
	"strconv"
	"testing"

	"eggsfs/internal/raft/raftlog"
)

// TestScaleLargeShard is TestLargeShard with the log's real limits, and SHARD_FILES files: 8 million by default, which
// need 8 GB in TMPDIR.
func TestScaleLargeShard(t *testing.T) {
	files, err := strconv.Atoi(cmp.Or(os.Getenv("SHARD_FILES"), "8000000"))
	if err != nil {
		t.Fatal(err)
	}
	testLargeShard(t, largeShard{
		files: files, writes: 8000, size: 15 << 10,
		limits: TruncateLimits{Limit: raftlog.DefaultLimit, Tail: raftlog.DefaultTail},
	})
}
