package statuscmd

import (
	"fmt"
	"io"
	"time"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
)

// statusMirrors summarizes the mirrors whose replicas are here, and the snapshots that mirrors have abandoned.
type statusMirrors struct {
	Count           uint32           `json:"count"`
	Lagging         uint32           `json:"lagging"`
	Replicas        []statusMirror   `json:"replicas"` // some of them, the lagging ones first
	Abandoned       uint32           `json:"abandoned_snapshots"`
	OldestAbandoned []statusSnapshot `json:"oldest_abandoned"`
}

type statusMirror struct {
	statusRoot
	Lag     float64 `json:"lag_seconds"`
	MaxLag  float64 `json:"max_lag_seconds"` // 0: no limit
	Lagging bool    `json:"lagging"`
	InRound bool    `json:"in_round"`
	Failed  uint32  `json:"failed_files"`
	Error   string  `json:"error,omitempty"`
}

// statusMirrorsOf returns nil if no node reports mirrors or abandoned snapshots.
func statusMirrorsOf(st *client.ClusterStatus, paths map[uint64]string) *statusMirrors {
	s := health.Mirrors(st.Nodes)
	if s == nil {
		return nil
	}
	r := &statusMirrors{
		Count: s.Count, Lagging: s.Lagging, Abandoned: s.Abandoned,
		Replicas: []statusMirror{}, OldestAbandoned: []statusSnapshot{},
	}
	for _, m := range s.Mirrors {
		r.Replicas = append(r.Replicas, statusMirror{
			statusRoot: statusRootOf(m.Volume, paths), Lag: time.Duration(m.LagNs).Seconds(),
			MaxLag: time.Duration(m.MaxLagNs).Seconds(), Lagging: health.IsLagging(m), InRound: m.InRound,
			Failed: m.Failed, Error: m.Error,
		})
	}
	for _, x := range s.OldestAbandoned {
		r.OldestAbandoned = append(r.OldestAbandoned,
			statusSnapshot{x.Name, statusRootOf(x.Root, paths), eggs.Time(x.Time).Std().UTC()})
	}
	return r
}

// printStatusMirrors prints the mirrors and the oldest abandoned snapshots, if there are any.
func printStatusMirrors(out io.Writer, st *client.ClusterStatus, paths map[uint64]string) error {
	s := health.Mirrors(st.Nodes)
	if s == nil {
		return nil
	}
	fmt.Fprintf(out, "\n%s\n", health.MirrorsText(s))
	mirrors, abandoned := health.MirrorRows(s, paths)
	if len(mirrors) > 0 {
		w := cli.NewTable(out, "REPLICA\tLAG\tMAX LAG\tSTATE")
		for _, r := range mirrors {
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", r.Replica, r.Lag, r.Limit, r.State)
		}
		if err := w.Flush(); err != nil {
			return err
		}
	}
	return printStatusSnapshotRows(out, "ABANDONED SNAPSHOTS", abandoned)
}
