package statuscmd

import (
	"fmt"
	"io"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
)

// statusScrub is how far the disks are with verifying their blocks.
type statusScrub struct {
	Oldest  float64 `json:"oldest_check_seconds"`
	Disk    string  `json:"oldest_check_disk"`
	Disks   int     `json:"disks"` // that report their scrub
	Overdue int     `json:"disks_overdue"`
}

// scrubOf returns nil if no disk scrubs itself. Retired disks don't count.
func scrubOf(st *client.ClusterStatus) *statusScrub {
	retired := map[uint64]bool{}
	for _, f := range st.NewestFacts().GetDisks() {
		retired[f.Id] = f.Retired
	}
	var s statusScrub
	for _, n := range st.Nodes {
		for _, d := range n.Disks {
			if d.Scrub == nil || retired[d.Id] {
				continue
			}
			if age := time.Duration(d.Scrub.OldestNs).Truncate(time.Second).Seconds(); s.Disks == 0 || age > s.Oldest {
				s.Oldest, s.Disk = age, eggs.DiskID(d.Id).String()
			}
			if s.Disks++; d.Scrub.Overdue {
				s.Overdue++
			}
		}
	}
	if s.Disks == 0 {
		return nil
	}
	return &s
}

func printScrub(out io.Writer, s *statusScrub) {
	if s != nil {
		fmt.Fprintf(out, "scrub: the oldest check was %s ago, on disk %s\n",
			display.Age(time.Duration(s.Oldest)*time.Second), s.Disk)
	}
}
