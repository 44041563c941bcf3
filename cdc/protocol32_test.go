package cdc

import (
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/replay"
	"eggsfs/wire"
)

var protocol32 = replay.Machine{
	Oldest: protocol31.Oldest, Covered: protocol31.Newest, Newest: wire.MigrationVersion, Upgrades: true,
	New: protocol17.New, Apply: protocol17.Apply,
}

// TestProtocol32Logs: at protocol 32, across the upgrade from 31 and across a migration from 17, entries give the
// replies and the state that they gave in release 0.10.
//
// The apply code of commit 056939cc wrote the checksums. The logs are those of TestProtocol31Logs, and copies of some
// in which removals are marked as thinning. The file is never regenerated.
func TestProtocol32Logs(t *testing.T) {
	needs.Time(t)
	protocol32.Check(t, "testdata/protocol32.log.gz")
}
