package health

import (
	"fmt"
	"strings"
	"testing"

	"eggsfs/wire"
)

// TestDomainSpace: with one of three racks full, spans of 4+2 had three blocks in each of the others, and the status
// was healthy.
func TestDomainSpace(t *testing.T) {
	fill := func(s scene, nodes ...int) {
		for _, n := range nodes {
			for _, d := range s.Nodes[n].Disks {
				d.Free, d.Writable = 0, false
			}
		}
	}
	for _, c := range []struct {
		name   string
		racks  int
		change func(scene)
		says   string
	}{
		{"all have space", 3, func(scene) {}, ""},
		{"a rack is full", 3, func(s scene) { fill(s, 0, 3) }, "for 4+2 (4 full)"},
		{"half of a rack is full", 3, func(s scene) { fill(s, 0) }, ""},
		{"a rack has one open disk", 3, func(s scene) { fill(s, 3); s.facts.Disks[0].NoWrite = true }, "closed for"},
		{"a rack is full, and three remain", 4, func(s scene) { fill(s, 0, 4) }, ""},
		{"a node is down", 3, func(s scene) { fill(s, 0); s.fixMap(); s.kill(4) }, ""},
		{"the policy never survives a rack", 3, func(s scene) {
			fill(s, 0, 3)
			s.RootSpans = (&wire.Facts{Disks: s.facts.Disks, Nodes: s.facts.Nodes}).DefaultSpans()
			for i := range s.RootSpans {
				s.RootSpans[i].Parity.D, s.RootSpans[i].Parity.P = 6, 1
			}
		}, ""},
	} {
		s := sceneOf(6)
		for i, n := range s.facts.Nodes {
			n.Domain = fmt.Sprint("rack ", i%c.racks)
		}
		c.change(s)
		s.run()
		said := ""
		for _, p := range s.Problems {
			if strings.Contains(p.What, "loss of a failure domain") {
				said = p.What
			}
		}
		if (said == "") != (c.says == "") || !strings.Contains(said, c.says) || said != "" && s.State != Degraded {
			t.Errorf("%s: %s, %q; want %q", c.name, s.State, said, c.says)
		}
	}
}
