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
	older, last, this := wire.MinVersion-1, wire.MinVersion, wire.MaxVersion
	migrate, hold := config.Upgrade{Migrate: true}, config.Upgrade{HoldProtocol: true}
	for name, c := range map[string]struct {
		answers []peerAnswer
		allowed config.Upgrade
		want    uint32
		refusal string
	}{
		"silent peers":                  {[]peerAnswer{silent}, migrate, wire.MaxVersion, ""},
		"silent peers, unasked":         {[]peerAnswer{silent}, hold, 0, "connection refused"},
		"an old peer":                   {[]peerAnswer{silent, old}, migrate, 0, "b:1 still runs an older release"},
		"the last release on trial":     {[]peerAnswer{running(older, older)}, migrate, 0, "has not finished its upgrade"},
		"the last release migrates":     {[]peerAnswer{running(last, older)}, migrate, 0, "has not finished its upgrade"},
		"the last release has switched": {[]peerAnswer{running(last, last), running(older, older)}, migrate, last, ""},
		"a peer has begun":              {[]peerAnswer{running(this, older), silent}, hold, this, ""},
		"a migration was ended":         {[]peerAnswer{running(this, older), old}, migrate, 0, "still runs an older release"},
		"it was ended for a trial":      {[]peerAnswer{running(this, older), running(older, older)}, hold, 0, "not finished"},
		"the cluster has jumped":        {[]peerAnswer{running(this, this), old}, hold, this, ""},
	} {
		got, refusal := decideMigration(c.answers, c.allowed)
		if got != c.want || !strings.Contains(refusal, c.refusal) || (refusal == "") != (c.refusal == "") {
			t.Errorf("%s: got %d, %q", name, got, refusal)
		}
	}
}
