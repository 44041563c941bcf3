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

// statusSnapshots summarizes the named snapshots and their schedules.
type statusSnapshots struct {
	Count     uint32           `json:"count"`
	Held      uint32           `json:"held"`
	Oldest    time.Time        `json:"oldest,omitzero"`
	Newest    []statusSnapshot `json:"newest"`
	Schedules uint32           `json:"schedules"`
	Overdue   uint32           `json:"schedules_overdue"`
	Suspended uint32           `json:"schedules_suspended"`
	Failing   []statusSchedule `json:"failing_schedules"` // some of both kinds
	Paused    string           `json:"paused,omitempty"`  // why schedules and expiry are
	Error     string           `json:"last_error,omitempty"`
}

// statusRoot is the directory of a snapshot, a schedule or a replica. Its path is empty if it is removed or unknown.
type statusRoot struct {
	ID string `json:"id"`
	cli.PathField
}

func statusRootOf(id uint64, paths map[uint64]string) statusRoot {
	return statusRoot{eggs.InodeID(id).String(), cli.FieldOf(paths[id])}
}

type statusSnapshot struct {
	Name string `json:"name"`
	statusRoot
	Time time.Time `json:"time"`
}

type statusSchedule struct {
	statusRoot
	Suspended bool      `json:"suspended"` // otherwise it is overdue
	Last      time.Time `json:"last_snapshot,omitzero"`
}

// statusSnapshotsOf returns nil if no node reports snapshots or schedules.
func statusSnapshotsOf(st *client.ClusterStatus, paths map[uint64]string) *statusSnapshots {
	s := health.Snapshots(st.Nodes)
	if s == nil {
		return nil
	}
	at := func(t int64) time.Time {
		if t == 0 {
			return time.Time{}
		}
		return eggs.Time(t).Std().UTC()
	}
	r := &statusSnapshots{
		Count: s.Count, Held: s.Held, Oldest: at(s.Oldest), Schedules: s.Schedules, Overdue: s.Overdue,
		Suspended: s.Suspended, Paused: s.Paused, Error: s.Error,
		Newest: []statusSnapshot{}, Failing: []statusSchedule{},
	}
	for _, x := range s.Newest {
		r.Newest = append(r.Newest, statusSnapshot{x.Name, statusRootOf(x.Root, paths), at(x.Time)})
	}
	for _, x := range s.Failing {
		r.Failing = append(r.Failing,
			statusSchedule{statusRootOf(x.Root, paths), x.Suspended, at(health.LastScheduled(x))})
	}
	return r
}

// printStatusSnapshots prints the counts, the failing schedules and the newest snapshots, if there are any.
func printStatusSnapshots(out io.Writer, st *client.ClusterStatus, paths map[uint64]string) error {
	s := health.Snapshots(st.Nodes)
	if s == nil {
		return nil
	}
	fmt.Fprintf(out, "\n%s\n", health.SnapshotsText(s))
	newest, failing := health.SnapshotRows(s, paths)
	if len(failing) > 0 {
		w := cli.NewTable(out, "DIRECTORY\tSCHEDULE\tSTATE\tLAST SNAPSHOT")
		for _, r := range failing {
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", r.Directory, r.Periods, r.State, r.Last)
		}
		if err := w.Flush(); err != nil {
			return err
		}
	}
	return printStatusSnapshotRows(out, "NEWEST SNAPSHOTS", newest)
}

func printStatusSnapshotRows(out io.Writer, title string, rows []health.SnapshotRow) error {
	if len(rows) == 0 {
		return nil
	}
	w := cli.NewTable(out, title+"\tDIRECTORY\tCREATED")
	for _, r := range rows {
		fmt.Fprintf(w, "%s\t%s\t%s\n", r.Name, r.Directory, r.Created)
	}
	return w.Flush()
}
