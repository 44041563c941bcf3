package statuscmd

import (
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
)

// statusBackup is the state of one node's automatic backups.
type statusBackup struct {
	Node     string     `json:"node"`
	Dir      string     `json:"dir"`
	Interval float64    `json:"interval_seconds"`
	Last     *time.Time `json:"last"` // null: there is none
	Overdue  bool       `json:"overdue"`
	Error    string     `json:"error,omitempty"`
}

func statusBackups(st *client.ClusterStatus) []statusBackup {
	all := []statusBackup{}
	for _, n := range st.Nodes {
		b := n.Backup
		if b == nil {
			continue
		}
		row := statusBackup{
			Node: eggs.NodeID(n.Id).String(), Dir: b.Dir, Interval: time.Duration(b.IntervalNs).Seconds(),
			Overdue: b.Overdue, Error: b.Error,
		}
		if b.Last != 0 {
			row.Last = new(time.Unix(0, b.Last).UTC())
		}
		all = append(all, row)
	}
	return all
}
