package node

import (
	"fmt"

	"github.com/dustin/go-humanize"

	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/wire"
)

// waitingProblems reports the repairs that wait for space in the shards that a node leads.
func waitingProblems(me string, w repair.Waiting) []*wire.Problem {
	if w.Spans == 0 {
		return nil
	}
	parity := "these still have parity"
	if w.NoParity > 0 {
		parity = fmt.Sprintf("%d of them have no parity left", w.NoParity)
	}
	return []*wire.Problem{{
		Code: "repair-no-space", Subject: me,
		What: fmt.Sprintf("the repair of %s in the shards of node %s waits for %s on other disks; %s",
			display.Count(w.Spans, "span"), me, humanize.IBytes(w.Bytes), parity),
		Doing: "bring back the missing disks, add disks, or delete files: each block of a span needs a disk of its " +
			"own, and repair leaves headroom for writers",
	}}
}
