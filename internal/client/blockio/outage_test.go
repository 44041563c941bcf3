package blockio

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestReplacedDiskIsAwaitedOnlyByReads: a new disk at an absent one's path ended the reads that waited for it with EIO.
func TestReplacedDiskIsAwaitedOnlyByReads(t *testing.T) {
	replaced := &wire.DiskFact{Id: 1, Absent: true, Replaced: true}
	if !mayReturn(nil, map[eggs.DiskID]*wire.DiskFact{1: replaced}, 1) {
		t.Error("reads do not wait for it")
	}
	if !isClosed(replaced) {
		t.Error("writes wait for it")
	}
}
