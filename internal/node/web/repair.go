package web

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"

	"eggsfs/internal/metrics"
)

// repairOf says what this node has repaired and what is left to look at; "" when it does not have that role.
func repairOf(r Reporter) string {
	m, ok := r.(Measurer)
	if !ok {
		return ""
	}
	var all metrics.Samples
	m.Measure(&all)
	v := map[string]uint64{}
	for _, s := range all {
		if len(s.Labels) == 0 {
			v[s.Name] = uint64(s.Value)
		}
	}
	if _, ok := v[metrics.RepairedBlocks.Name]; !ok {
		return ""
	}
	var text strings.Builder
	fmt.Fprintf(&text, "%d files queued; %d blocks (%s) repaired since it started, %d of them rebuilt from "+
		"parity; %d blocks verified, %d bad", v[metrics.RepairQueue.Name], v[metrics.RepairedBlocks.Name],
		humanize.IBytes(v[metrics.RepairedBytes.Name]), v[metrics.RebuiltBlocks.Name],
		v[metrics.ScrubbedBlocks.Name], v[metrics.ScrubBadBlocks.Name])
	if n := v[metrics.RepairFailures.Name]; n > 0 {
		fmt.Fprintf(&text, "; %d attempts failed", n)
	}
	if n := v[metrics.LostSpans.Name]; n > 0 {
		fmt.Fprintf(&text, "; %d times too few good blocks were reachable", n)
	}
	return text.String()
}
