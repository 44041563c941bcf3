// Package statuscmd is the command "eggs status", which reports the health of a cluster or of this machine's mounts.
package statuscmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/membership"
	"eggsfs/internal/maintenance/problems"
	"eggsfs/internal/maintenance/usage"
	"eggsfs/wire"
)

func Command(o *cli.Options) *cobra.Command {
	var exit bool
	var notify notifyFlags
	cmd := &cobra.Command{
		Use: "status", Short: "show the cluster's health and problems", Args: cli.Args(cobra.NoArgs),
		Long: `status queries every node and reports the cluster as healthy, degraded (everything works,
but with reduced fault tolerance) or unavailable (some operations fail). It lists each problem
and what is being done about it. It also counts the files that are lost, unavailable,
degraded, below their policy, or that would not survive the loss of a node. If there are
volumes, it shows the usage and limits of the 20 fullest. It counts the directories at 90 % of
their quota or more, and names the 20 fullest. It counts the named snapshots and their
schedules, and lists the newest snapshots and the schedules that create none. It shows the
lag and state of up to 20 mirrors, and the snapshots that mirrors have abandoned.

Without a key, it says whether the mounts of this machine wait for the cluster, and why they
have refused your last calls, with the remedies. It then takes none of the flags below.

With or without a key, it names your files that these mounts have lost or not published,
and says how to restore them. With a key, -o json omits them.

` + notifyHelp + `

With --exit-code: 0 healthy, 1 degraded, 2 unavailable.
Otherwise: ` + cli.ExitCodes,
		Example: `  eggs status
  eggs status --notify 'mail -s eggsfs root' --state ~/eggs-alert.json     from cron
  eggs status --notify-config /etc/eggsfs/alert.conf                       test the timer's settings`,
		RunE: func(cmd *cobra.Command, a []string) error {
			if given := cmd.Flags().Changed; notify.requested(given) {
				return notify.run(cmd.Context(), o, given)
			}
			return cli.ClientCommand(func(ctx context.Context, c *client.Client, _ []string) error {
				return showStatus(ctx, o, c, exit)
			}).ConnectedBy(o.OpenFailFast)(cmd, a)
		},
	}
	cmd.Flags().BoolVar(&exit, "exit-code", false, "exit with 0 if healthy, 1 if degraded, 2 if unavailable")
	notify.add(cmd.Flags())
	var keyFlags []string // a monitor must not take the state of a mount for that of the cluster
	cmd.Flags().VisitAll(func(f *pflag.Flag) { keyFlags = append(keyFlags, f.Name) })
	onMounts := func(cmd *cobra.Command, _ []string) error { return statusOfMounts(o, cmd) }
	return o.ThroughMount(cmd, onMounts, keyFlags...)
}

// showStatus prints the status. With exit, the health is the exit code.
func showStatus(ctx context.Context, o *cli.Options, c *client.Client, exit bool) error {
	st, err := problems.Status(ctx, c)
	if err != nil {
		return err
	}
	addRebuildEnds(st, time.Now())
	paths := pathsIn(ctx, c, st)
	if o.JSON() {
		err = cli.PrintJSON(statusJSON(st, paths))
	} else {
		err = printStatus(cli.Stdout, st, paths)
		inspect.PrintOwnLosses(o, c)
	}
	if err == nil && exit {
		switch st.Health {
		case client.Degraded:
			return cli.ExitWith(1)
		case client.Unavailable:
			return cli.ExitWith(2)
		}
	}
	return err
}

// pathsIn returns the paths of the directories that a status names.
func pathsIn(ctx context.Context, c *client.Client, st *client.ClusterStatus) map[uint64]string {
	if st.NoMajority() {
		return nil
	}
	return usage.DisplayPaths(ctx, c, health.Directories(st.Nodes))
}

type statusReport struct {
	Cluster  string          `json:"cluster"`
	Health   string          `json:"health"`
	Protocol uint32          `json:"protocol"` // the cluster's version
	Next     int             `json:"nodes_of_next_protocol"`
	Problems []statusProblem `json:"problems"`
	Nodes    []statusNode    `json:"nodes"`
	Safety   *safetyReport   `json:"safety"` // null if the files are not counted
	Notes    []string        `json:"notes"`
	Warnings []statusProblem `json:"warnings"` // they call for action, and don't affect the health
	Backups  []statusBackup  `json:"backups"`
	Scrub    *statusScrub    `json:"scrub"`   // null if no disk scrubs itself
	Volumes  *statusVolumes  `json:"volumes"` // null without volumes, or without a leader of the coordinator
	Groups   int             `json:"groups"`
	Led      int             `json:"groups_with_leader"`
	Capacity uint64          `json:"capacity_bytes"`
	Free     uint64          `json:"free_bytes"`
	// NodesComplete is false while no node can read the list of members.
	NodesComplete bool `json:"nodes_complete"`

	Snapshots *statusSnapshots `json:"snapshots"` // null without snapshots and schedules, or without that leader
	Mirrors   *statusMirrors   `json:"mirrors"`   // likewise without mirrors and abandoned snapshots

	NearStored *statusStored `json:"near_stored"` // null if no directory is near its limit stored
	NearQuota  *statusQuotas `json:"near_quota"`  // null if no directory is near its quota
}

type statusProblem struct {
	What        string `json:"what"`
	Doing       string `json:"doing,omitempty"`
	Unavailable bool   `json:"unavailable"`
	Code        string `json:"code,omitempty"`
	Subject     string `json:"subject,omitempty"`
}

func statusProblems(all []*wire.Problem) []statusProblem {
	rows := []statusProblem{}
	for _, p := range all {
		rows = append(rows, statusProblem{
			What: p.What, Doing: p.Doing, Unavailable: p.Unavailable, Code: p.Code, Subject: p.Subject,
		})
	}
	return rows
}

type statusNode struct {
	ID       string `json:"id"`
	Host     string `json:"host,omitempty"`
	Address  string `json:"address"`
	State    string `json:"state"`
	Version  string `json:"version,omitempty"`
	Leads    int    `json:"groups_led"`
	Holds    int    `json:"groups_held"`
	Disks    int    `json:"disks"`
	DisksBad int    `json:"disks_failed"`
	Memory   uint64 `json:"memory_bytes"`
	Capacity uint64 `json:"capacity_bytes"`
	Free     uint64 `json:"free_bytes"`
	// SpaceKnown is false for a node that is down, and of whose disks no report is left.
	SpaceKnown bool `json:"space_known"`

	answers bool
}

func statusJSON(st *client.ClusterStatus, paths map[uint64]string) statusReport {
	inv := health.InventoryOf(st.Routes, st.Nodes)
	r := statusReport{
		Capacity: inv.Capacity, Free: inv.Free, NodesComplete: !inv.IsPartial,
		Cluster: st.Cluster.String(), Health: st.Health, Groups: eggs.Groups,
		Problems: statusProblems(st.Problems), Nodes: statusNodes(st, inv), Safety: safetyOf(st),
		Notes: append([]string{}, st.Notes...), Warnings: statusProblems(st.Warnings),
		Backups: statusBackups(st), Scrub: scrubOf(st), Volumes: statusVolumesOf(st),
		Snapshots: statusSnapshotsOf(st, paths), Mirrors: statusMirrorsOf(st, paths),
		NearStored: statusStoredOf(st, paths), NearQuota: statusQuotasOf(st, paths),
	}
	for _, l := range st.Routes.GetLeaders() {
		if l != 0 {
			r.Led++
		}
	}
	r.Protocol, r.Next = membership.Protocol(st)
	return r
}

func statusNodes(st *client.ClusterStatus, inv health.Inventory) []statusNode {
	led := map[uint64]int{}
	for _, l := range st.Routes.GetLeaders() {
		led[l]++
	}
	nodes, hosts := []statusNode{}, st.Hosts()
	for _, m := range inv.Nodes {
		s := m.Report
		n := statusNode{
			ID: eggs.NodeID(m.ID).String(), Address: m.Address, State: membership.Liveness(s), Leads: led[m.ID],
			Host: hosts[eggs.NodeID(m.ID)], Version: s.GetVersion(), Memory: s.GetMemory(), Holds: len(s.GetGroups()),
			Disks: len(m.Disks), Capacity: m.Capacity, Free: m.Free, SpaceKnown: !m.SpaceIsUnknown, answers: s != nil,
		}
		for _, f := range s.GetFacts().GetNodes() {
			if f.Id == m.ID && f.Draining {
				n.State = "draining"
			}
		}
		for _, d := range m.Disks {
			if d.Error != "" || d.ReadOnly != "" || d.HungNs > 0 {
				n.DisksBad++
			}
		}
		nodes = append(nodes, n)
	}
	return nodes
}

func printStatus(out io.Writer, st *client.ClusterStatus, paths map[uint64]string) error {
	r, hosts := statusJSON(st, paths), display.Hosts(st.Hosts())
	fmt.Fprintf(out, "cluster %s is %s\n", r.Cluster, health.StateText(st.Health, st.Problems))
	for _, p := range r.Problems {
		fmt.Fprintf(out, "  ! %s\n", display.Line(hosts.Annotate(p.What)))
		if p.Doing != "" {
			fmt.Fprintf(out, "    %s\n", display.Line(hosts.Annotate(p.Doing)))
		}
	}
	fmt.Fprintf(out, "\n%d of %d groups have a leader; %s free of %s on %s; protocol %d\n", r.Led, r.Groups,
		humanize.IBytes(r.Free), humanize.IBytes(r.Capacity), display.Count(len(r.Nodes), "node"), r.Protocol)
	inv := health.InventoryOf(st.Routes, st.Nodes)
	for _, note := range inv.SpaceNotes() {
		fmt.Fprintln(out, note)
	}
	printSafety(out, st)
	printScrub(out, r.Scrub)
	fmt.Fprintf(out, "last automatic backup: %s\n", health.LastBackup(inv, time.Now()))
	if r.Next > 0 {
		fmt.Fprintf(out, "%s protocol %d already; the cluster follows when all do\n",
			english.Plural(r.Next, "node speaks", "nodes speak"), r.Protocol+1)
	}
	fmt.Fprintln(out)
	if err := printNodes(out, r); err != nil {
		return err
	}
	if err := printStatusVolumes(out, st); err != nil {
		return err
	}
	if err := printStatusQuotas(out, st, paths); err != nil {
		return err
	}
	if err := printStatusStored(out, st, paths); err != nil {
		return err
	}
	if err := printStatusSnapshots(out, st, paths); err != nil {
		return err
	}
	if err := printStatusMirrors(out, st, paths); err != nil {
		return err
	}
	return inspect.PrintEvents(out, st)
}

func printNodes(out io.Writer, r statusReport) error {
	w := cli.NewTable(out, "NODE\tADDRESS\tSTATE\tLEADS\tHOLDS\tDISKS\tFREE\tMEMORY\tHOST")
	for _, n := range r.Nodes {
		address, holds, disks, free, memory := "-", "-", "-", "-", "-"
		if n.Address != "" {
			address = cli.Quoted(n.Address)
		}
		if n.answers {
			holds, memory = fmt.Sprint(n.Holds), humanize.IBytes(n.Memory)
		}
		if n.SpaceKnown {
			disks, free = fmt.Sprint(n.Disks), humanize.IBytes(n.Free)
		}
		if n.DisksBad > 0 {
			disks += fmt.Sprintf(" (%d failed)", n.DisksBad)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%s\t%s\t%s\t%s\t%s\n", n.ID, address, n.State, n.Leads, holds, disks, free,
			memory, display.Cell(n.Host))
	}
	err := w.Flush()
	if !r.NodesComplete {
		fmt.Fprintln(out, health.PartialNote)
	}
	return err
}
