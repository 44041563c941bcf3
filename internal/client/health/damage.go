package health

import "eggsfs/internal/display"

// corruptingDisks reports the disks that have damaged many blocks, until they are retired.
func (e *diagnosis) corruptingDisks() {
	for _, f := range e.facts.Disks {
		d := e.served[f.Id]
		if !d.GetCorrupting() || f.Retired {
			continue
		}
		id := display.ShortID(d.Id)
		e.problem(ofDisk("disk-corrupting", d), false,
			"they are rebuilt from parity, but the drive is failing: run 'eggs disk drain "+id+
				"' and 'eggs disk retire "+id+"', and replace it (docs/runbook/bad-blocks.md)",
			"disk %s of node %s has corrupted many blocks", disk(d), display.ShortID(f.Node))
	}
}
