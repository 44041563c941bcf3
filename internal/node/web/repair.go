package web

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"

	"eggsfs/internal/display"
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
	fmt.Fprintf(&text, "%s queued; %s (%s) repaired since it started, %d of them rebuilt from parity; %s verified, "+
		"%d bad", display.Count(v[metrics.RepairQueue.Name], "file"),
		display.Count(v[metrics.RepairedBlocks.Name], "block"), humanize.IBytes(v[metrics.RepairedBytes.Name]),
		v[metrics.RebuiltBlocks.Name], display.Count(v[metrics.ScrubbedBlocks.Name], "block"),
		v[metrics.ScrubBadBlocks.Name])
	if n := v[metrics.RepairFailures.Name]; n > 0 {
		fmt.Fprintf(&text, "; %s failed", display.Count(n, "attempt"))
	}
	if n := v[metrics.LostSpans.Name]; n > 0 {
		fmt.Fprintf(&text, "; %s too few good blocks were reachable", display.Count(n, "time"))
	}
	return text.String()
}
