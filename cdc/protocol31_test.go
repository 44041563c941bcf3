package cdc

import (
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/replay"
	"eggsfs/wire"
)

var protocol31 = replay.Machine{
	Oldest: wire.MirrorsVersion, Newest: wire.ManyRegistrationsVersion, Upgrades: true,
	New: protocol17.New, Apply: protocol17.Apply,
}

// TestProtocol31Logs: at each protocol from 17 to 31, and across upgrades between them, entries give the replies and
// the state that they gave in release 0.9.
//
// The code of commit 75ca89ec wrote the checksums. The logs come from the tests of that release, and some were written
// for features that those leave out. They were chosen for their coverage of apply. The file is never regenerated.
func TestProtocol31Logs(t *testing.T) {
	needs.Time(t)
	protocol31.Check(t, "testdata/protocol31.log.gz")
}
