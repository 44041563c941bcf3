package wire

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"eggsfs/eggs"
)

// rackFacts has racks with these numbers of nodes, each of which has disks of these classes.
func rackFacts(racks []int, classes ...uint8) *Facts {
	f := &Facts{}
	for rack, nodes := range racks {
		for range nodes {
			n := &NodeFact{Id: uint64(len(f.Nodes) + 1), Domain: fmt.Sprint("rack", rack)}
			f.Nodes = append(f.Nodes, n)
			for _, class := range classes {
				f.Disks = append(f.Disks, &DiskFact{Id: uint64(len(f.Disks) + 1), Node: n.Id, Class: uint32(class)})
			}
		}
	}
	return f
}

// TestDefaultSpansOfFacts: many nodes get the widest layout that survives a rack, and spinning disks get no tiny
// blocks. Neither happens for disks without a declared class.
func TestDefaultSpansOfFacts(t *testing.T) {
	const hdd, flash = eggs.ClassHDD, eggs.ClassFlash
	for _, x := range []struct {
		facts *Facts
		want  string // KiB:layout
	}{
		{rackFacts([]int{25, 25, 25, 25}, 0, 0), "128:1+2 32768:10+4"},
		{rackFacts([]int{5, 5, 4}, 0, 0), "128:1+2 32768:8+4"},
		{rackFacts([]int{7, 7}, 0, 0), "128:1+2 32768:4+4"},
		{rackFacts([]int{14}, 0, 0), "128:1+2 32768:10+4"},
		{rackFacts([]int{12, 1, 1}, 0, 0), "128:1+2 32768:4+2"},
		{rackFacts([]int{4, 3, 3, 3}, 0, 0), "128:1+2 32768:4+2"},
		{rackFacts([]int{1, 1, 1}, hdd), "1920:1+1 32768:2+1"},
		{rackFacts([]int{1, 1}, hdd), "128:1+1 32768:1+1"},
		{rackFacts([]int{1, 1, 1}, hdd, hdd, flash), "1920:1+2 3840:2+2 32768:4+2"},
		{rackFacts([]int{1, 1, 1}, hdd, flash, flash, flash, flash), "128:1+2 32768:4+2"},
		{
			rackFacts(slices.Repeat([]int{1}, 14), hdd),
			"128:1+2 1920:1+4 3840:2+4 7680:4+4 9600:8+4 32768:10+4",
		},
	} {
		var routes Routes
		routes.SetDefaultsFrom(x.facts)
		var got []string
		for _, c := range routes.DefaultSpans.Classes {
			got = append(got, fmt.Sprintf("%d:%d+%d", c.MaxSize>>10, c.D, c.P))
		}
		if text := strings.Join(got, " "); text != x.want || len(x.facts.DefaultSpans()) != len(got) {
			t.Errorf("%v disks: %s, want %s", x.facts.MemberDisks(), text, x.want)
		}
	}
}
