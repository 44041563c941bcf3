package health

import (
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestFileSafety: a cluster whose nodes and disks all answer is healthy only if its files are.
func TestFileSafety(t *testing.T) {
	two := &wire.Tally{Files: 2, Bytes: 2048}
	for _, c := range []struct {
		name   string
		change func(s scene, first *wire.Safety)
		health string
		says   string
	}{
		{"all is well", func(scene, *wire.Safety) {}, Healthy, ""},
		{"a node's note", func(s scene, _ *wire.Safety) { s.Nodes[1].Notes = []string{"slow"} }, Healthy, "slow"},
		{"lost, perhaps in snapshots only", func(_ scene, x *wire.Safety) { x.Lost = two }, Unavailable, "'eggs fsck'"},
		{"lost", func(_ scene, x *wire.Safety) { x.Lost = two }, Unavailable, "2 files (2.0 KiB) lost"},
		{"unavailable", func(_ scene, x *wire.Safety) { x.Unavailable = two }, Unavailable, "unavailable"},
		{"degraded", func(_ scene, x *wire.Safety) { x.Degraded = two }, Degraded, "2 files (2.0 KiB) degraded"},
		{"written on one disk", func(_ scene, x *wire.Safety) { x.Provisional = two }, Degraded, "below the default"},
		{"crowded", func(_ scene, x *wire.Safety) { x.Crowded, x.AtRisk = two, two }, Degraded, "loss of one node"},
		{"crowded, and others have no parity", func(_ scene, x *wire.Safety) {
			x.Crowded, x.AtRisk = two, &wire.Tally{Files: 16}
		}, Degraded, "and also 14 other files without parity"},
		{"crowded, and a missing node has the parity of others", func(_ scene, x *wire.Safety) {
			x.Crowded, x.AtRisk, x.Degraded = two, &wire.Tally{Files: 30}, &wire.Tally{Files: 30}
		}, Degraded, "28 other files with no margin left: missing nodes"},
		{"no parity by choice", func(_ scene, x *wire.Safety) { x.AtRisk = two }, Healthy, ""},
		{"crowded, and nothing else is possible", func(s scene, x *wire.Safety) {
			x.Crowded, x.AtRisk = two, two
			for _, n := range s.facts.Nodes {
				n.Domain = "rack"
			}
		}, Healthy, "one failure domain"},
		{"a majority of the voters in one rack", func(s scene, _ *wire.Safety) {
			s.facts.Nodes[0].Domain, s.facts.Nodes[1].Domain = "rack", "rack"
		}, Healthy, `replicas of 257 groups are in the failure domain "rack"`},
		{"reported", func(_ scene, x *wire.Safety) { x.Reported = 1 }, Degraded, "1 block reported"},
		{"counting", func(_ scene, x *wire.Safety) { x.Incomplete = 3 }, Degraded, "3 shards are not counted"},
		{"a shard that nobody counted", func(_ scene, x *wire.Safety) { x.Shards-- }, Degraded, "1 shard"},
	} {
		s := sceneOf(3)
		s.facts.Protocol = wire.MaxVersion
		s.Nodes[0].Safety = &wire.Safety{Shards: eggs.Shards}
		c.change(s, s.Nodes[0].Safety)
		s.run()
		said := strings.Join(s.Notes, "\n")
		for _, p := range s.Problems {
			said += p.What + p.Doing
		}
		if s.State != c.health || !strings.Contains(said, c.says) || c.says == "" && said != "" {
			t.Errorf("%s: %s, %q; want %s, %q", c.name, s.State, said, c.health, c.says)
		}
	}
}
