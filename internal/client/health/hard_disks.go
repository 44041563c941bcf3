package health

import (
	"fmt"

	"eggsfs/internal/display"
)

// undeclaredHardDisks notes the disks that behave like hard disks and have no class. That is no problem: only the
// layouts of small files depend on the declaration.
func (e *diagnosis) undeclaredHardDisks() {
	found, first := 0, ""
	for _, n := range e.Nodes {
		for _, d := range n.Disks {
			if !d.Seeks {
				continue
			}
			if found++; found == 1 {
				first = disk(d) + " of node " + display.ShortID(n.Id)
			}
		}
	}
	if found > 0 {
		e.Notes = append(e.Notes, fmt.Sprintf("response times suggest hard disks for %s without a class, such as %s; "+
			"if they are, declare --disk PATH,class=hdd, so that small files take fewer seeks to read",
			count(found, "disk"), first))
	}
}
