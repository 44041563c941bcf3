package topcmd

import (
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/maintenance/membership"
	"eggsfs/internal/metrics"
	"eggsfs/wire"
)

// topReport is what the nodes did between two samples. Rates are per second.
type topReport struct {
	Health string    `json:"health"`
	Nodes  []topNode `json:"nodes"`

	state string // Health, as text for people
}

type topNode struct {
	ID             string    `json:"id"`
	Address        string    `json:"address"`
	State          string    `json:"state"` // ready, starting, stalled, down
	Queries        float64   `json:"queries_per_second"`
	Changes        float64   `json:"changes_per_second"`
	Failed         float64   `json:"failed_per_second"`
	SlowestQueries float64   `json:"slowest_queries_seconds"` // p99
	SlowestChanges float64   `json:"slowest_changes_seconds"`
	Commit         float64   `json:"commit_seconds"` // on average
	Read           float64   `json:"read_bytes_per_second"`
	Written        float64   `json:"written_bytes_per_second"`
	Clients        uint32    `json:"clients"`
	Slow           []topDisk `json:"slow_disks"`

	silent bool // it reports no activity
}

type topDisk struct {
	ID      string  `json:"id"`
	Path    string  `json:"path"`
	Call    float64 `json:"call_seconds"`   // how long it takes for a read, write or sync
	Typical float64 `json:"others_seconds"` // the median of the cluster's disks of its class
}

// topOf returns what the nodes did between two states of the cluster.
func topOf(before, after *client.ClusterStatus) topReport {
	earlier, now := map[uint64]*wire.NodeStatus{}, map[uint64]*wire.NodeStatus{}
	for _, n := range before.Nodes {
		earlier[n.Id] = n
	}
	for _, n := range after.Nodes {
		now[n.Id] = n
	}
	slow := slowDisks(earlier, after.Nodes)
	r := topReport{Health: after.Health, Nodes: []topNode{}, state: health.StateText(after.Health, after.Problems)}
	for _, at := range after.Routes.GetNodes() {
		row := topNode{
			ID: eggs.NodeID(at.Id).String(), Address: at.Address, State: membership.Liveness(now[at.Id]),
			Slow: []topDisk{}, silent: true,
		}
		if n := now[at.Id]; n != nil {
			row.fill(earlier[at.Id].GetWork(), n.Work)
			row.Slow = append(row.Slow, slow[at.Id]...)
		}
		r.Nodes = append(r.Nodes, row)
	}
	return r
}

// fill puts in what was done between two counts. A node that has started meanwhile has none.
func (n *topNode) fill(before, after *wire.Work) {
	seconds := time.Duration(after.GetTime() - before.GetTime()).Seconds()
	if before == nil || after == nil || seconds <= 0 || after.Read < before.Read || after.Failed < before.Failed {
		return
	}
	n.silent = false
	queries, changes := between(before.Queries, after.Queries), between(before.Changes, after.Changes)
	commits := between(before.Commits, after.Commits)
	n.Queries, n.Changes = float64(queries.Total())/seconds, float64(changes.Total())/seconds
	n.SlowestQueries, n.SlowestChanges = queries.Slowest(100).Seconds(), changes.Slowest(100).Seconds()
	n.Commit = commits.Mean().Seconds()
	n.Failed = float64(after.Failed-before.Failed) / seconds
	n.Read, n.Written = float64(after.Read-before.Read)/seconds, float64(after.Written-before.Written)/seconds
	n.Clients = after.Clients
}

func between(before, after *wire.Durations) metrics.Counts {
	of := func(d *wire.Durations) metrics.Counts {
		return metrics.CountsOf(time.Duration(d.GetMicroseconds())*time.Microsecond, d.GetCounts())
	}
	return of(after).Since(of(before))
}

// slowDisks returns the disks that are much slower than most of their class, by node.
func slowDisks(before map[uint64]*wire.NodeStatus, nodes []*wire.NodeStatus) map[uint64][]topDisk {
	earlier := map[uint64]*wire.DiskWork{}
	for _, n := range before {
		for _, d := range n.Disks {
			if d.Work != nil {
				earlier[d.Id] = d.Work
			}
		}
	}
	call := func(d *wire.DiskStatus) (time.Duration, bool) {
		was, is := earlier[d.Id], d.Work
		if was == nil || is == nil || is.Reads+is.Writes <= was.Reads+was.Writes {
			return 0, false
		}
		took := is.ReadMicroseconds + is.WriteMicroseconds - was.ReadMicroseconds - was.WriteMicroseconds
		return time.Duration(took) * time.Microsecond / time.Duration(is.Reads+is.Writes-was.Reads-was.Writes), true
	}
	slow := map[uint64][]topDisk{}
	for _, s := range health.SlowDisks(nodes, call) {
		slow[s.Node] = append(slow[s.Node], topDisk{
			ID: eggs.DiskID(s.Disk.Id).String(), Path: s.Disk.Path, Call: s.Call.Seconds(), Typical: s.Median.Seconds(),
		})
	}
	return slow
}

func (r topReport) print(out io.Writer) error {
	fmt.Fprintf(out, "the cluster is %s\n\n", r.state)
	w := tabwriter.NewWriter(out, 0, 1, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "NODE\tADDRESS\tSTATE\tQUERIES/s\tP99\tCHANGES/s\tP99\tFAILED/s\tCOMMIT\tREAD/s\t"+
		"WRITTEN/s\tCLIENTS\t")
	for _, n := range r.Nodes {
		if n.silent {
			fmt.Fprintf(w, "%.8s\t%s\t%s\t-\t-\t-\t-\t-\t-\t-\t-\t-\t\n", n.ID, n.Address, n.State)
			continue
		}
		fmt.Fprintf(w, "%.8s\t%s\t%s\t%.0f\t%s\t%.0f\t%s\t%.3g\t%s\t%s\t%s\t%d\t\n", n.ID, n.Address, n.State,
			n.Queries, brief(n.SlowestQueries), n.Changes, brief(n.SlowestChanges), n.Failed, brief(n.Commit),
			humanize.IBytes(uint64(n.Read)), humanize.IBytes(uint64(n.Written)), n.Clients)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, n := range r.Nodes {
		for _, d := range n.Slow {
			fmt.Fprintf(out, "\n! disk %s (%s) of node %.8s is slow: %s for a call, others %s\n",
				cli.Quoted(d.Path), d.ID, n.ID, brief(d.Call), brief(d.Typical))
		}
	}
	return nil
}
