package datadir

import (
	"strings"
	"syscall"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/node/config"
	"eggsfs/wire"
)

// TestDecideMigration: what the peers' answers allow. A node once followed a peer that had migrated alone, while the
// other nodes served with the old release, and so took their majority away.
func TestDecideMigration(t *testing.T) {
	running := func(own, ofCluster uint32) peerAnswer {
		return peerAnswer{addr: "a:1", status: &wire.NodeStatus{Protocol: own, Facts: &wire.Facts{Protocol: ofCluster}}}
	}
	old, silent := peerAnswer{addr: "b:1", err: eggs.Version}, peerAnswer{addr: "c:1", err: syscall.ECONNREFUSED}
	migrate, hold := config.Upgrade{Migrate: true}, config.Upgrade{HoldProtocol: true}
	for name, c := range map[string]struct {
		answers []peerAnswer
		allowed config.Upgrade
		want    uint32
		refusal string
	}{
		"silent peers":           {[]peerAnswer{silent}, migrate, wire.MaxVersion, ""},
		"silent peers, unasked":  {[]peerAnswer{silent}, hold, 0, "connection refused"},
		"an old peer":            {[]peerAnswer{silent, old}, migrate, 0, "b:1 still runs an older release"},
		"0.9 on trial":           {[]peerAnswer{running(0, 30)}, migrate, 0, "has not finished its upgrade"},
		"0.9 has switched":       {[]peerAnswer{running(0, 31)}, migrate, 31, ""},
		"a peer has begun":       {[]peerAnswer{running(32, 30), silent}, hold, 32, ""},
		"a migration was ended":  {[]peerAnswer{running(32, 30), old}, migrate, 0, "still runs an older release"},
		"the cluster has jumped": {[]peerAnswer{running(32, 32), old}, hold, 32, ""},
	} {
		got, refusal := decideMigration(c.answers, c.allowed)
		if got != c.want || !strings.Contains(refusal, c.refusal) || (refusal == "") != (c.refusal == "") {
			t.Errorf("%s: got %d, %q", name, got, refusal)
		}
	}
}
