package main

import (
	"fmt"
	"io"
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

// printLastBackup prints the age of the newest automatic backup.
func printLastBackup(out io.Writer, all []statusBackup, now time.Time) {
	var newest *statusBackup
	for i, b := range all {
		if b.Last != nil && (newest == nil || b.Last.After(*newest.Last)) {
			newest = &all[i]
		}
	}
	switch {
	case len(all) == 0:
		fmt.Fprintln(out, "last automatic backup: none; no node that answers has --backup-dir")
	case newest == nil:
		fmt.Fprintln(out, "last automatic backup: none yet")
	default:
		fmt.Fprintf(out, "last automatic backup: %s ago, in %s on node %s\n",
			max(now.Sub(*newest.Last), 0).Truncate(time.Second), quoted(newest.Dir), newest.Node)
	}
}
