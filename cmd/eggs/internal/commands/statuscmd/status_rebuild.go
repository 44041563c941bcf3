package statuscmd

import (
	"time"

	"eggsfs/client"
	"eggsfs/internal/client/health"
)

// addRebuildEnds adds to the problem of each disk that blocks leave when the last one will have left, if that is known.
func addRebuildEnds(st *client.ClusterStatus, now time.Time) {
	ends := health.RebuildEnds(st.Nodes, now)
	for _, p := range st.Problems {
		if end := ends[p.Subject]; p.Code == "disk-leaving" && end != "" {
			p.Doing += "; " + end
		}
	}
}
