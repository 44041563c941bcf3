package admincmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/membership"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

func nodeCommand(o *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use: "node", Short: "list, drain and remove nodes", Args: cli.Args(cobra.NoArgs),
		Long: `Specify a node by its id, a prefix of the id, its address or its host name. A name that
matches several nodes is rejected.

` + cli.ExitCodes,
	}
	cmd.AddCommand(nodeListCommand(o), nodeOKToStopCommand(o), nodeDrainCommand(o), nodeRemoveCommand(o))
	return cmd
}

type nodeRow struct {
	ID       string `json:"id"`
	Host     string `json:"host,omitempty"`
	Address  string `json:"address"`
	Domain   string `json:"failure_domain"`
	State    string `json:"state"` // ready, starting, stalled, down, draining, drained, lost or removed
	Replicas int    `json:"replicas"`
	Leads    int    `json:"leads"`
	Disks    int    `json:"disks"`
	Blocks   uint64 `json:"blocks"`
	Known    bool   `json:"blocks_known"` // false: a disk is not served, so there may be more
	Version  string `json:"version,omitempty"`
	Protocol uint32 `json:"protocol"`
}

func nodeRowOf(ctx context.Context, m *membership.View, f *wire.NodeFact) nodeRow {
	r := nodeRow{
		ID: eggs.NodeID(f.Id).String(), Address: f.Address, Domain: f.Domain, Protocol: f.Protocol,
		Host: m.Host(f.Id), Disks: len(m.DisksOf(f.Id)),
		State: m.NodeState(ctx, f), Version: m.NodeStatus(f.Id).GetVersion(),
	}
	r.Replicas, r.Leads = m.Replicas(f.Id)
	r.Blocks, r.Known = m.Blocks(f.Id)
	return r
}

func nodeListCommand(o *cli.Options) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "list", Short: "list nodes with their state, replicas and blocks", Args: cli.Args(cobra.NoArgs),
		Long: `list shows every node: its state (ready, starting, stalled, down, draining, drained,
lost), the replicas that it holds and leads, the blocks on its disks, its software version,
and the newest protocol that it supports ('eggs status' shows the cluster's protocol).
--all includes removed nodes.

` + cli.ExitCodes,
		RunE: withMembers(o, func(ctx context.Context, _ *client.Client, m *membership.View, _ []string) error {
			rows := []nodeRow{}
			for _, f := range m.Facts.Nodes {
				if all || !f.Removed {
					rows = append(rows, nodeRowOf(ctx, m, f))
				}
			}
			warnStale(o, m)
			if o.JSON() {
				return cli.PrintJSON(rows)
			}
			w := cli.NewTable(cli.Stdout,
				"NODE\tADDRESS\tDOMAIN\tSTATE\tREPLICAS\tLEADS\tDISKS\tBLOCKS\tVERSION\tPROTOCOL\tHOST")
			for _, r := range rows {
				blocks := fmt.Sprint(r.Blocks)
				if !r.Known {
					blocks += "+?"
				}
				fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%d\t%d\t%d\t%s\t%s\t%d\t%s\n",
					r.ID, cli.Quoted(r.Address), cli.Quoted(r.Domain),
					r.State, r.Replicas, r.Leads, r.Disks, blocks, display.Cell(r.Version), r.Protocol,
					display.Cell(r.Host))
			}
			return w.Flush()
		}),
	}
	cmd.Flags().BoolVar(&all, "all", false, "include removed nodes")
	return cmd
}

func nodeDrainCommand(o *cli.Options) *cobra.Command {
	var undo, noWait, acceptRisk bool
	cmd := &cobra.Command{
		Use: "drain NODE", Short: "move all replicas and blocks off a node, without downtime",
		Args: cli.Args(cobra.ExactArgs(1)),
		Long: `drain moves a node's replicas, leaderships and blocks to the other nodes and waits until it
is empty; 'eggs node remove' can then remove it. It is refused if too few nodes would remain,
or if they could not hold the files so that these survive the loss of another node or rack.
It warns if fewer than three racks would stay, but does not refuse that.
Ctrl-C stops waiting, but the drain continues. --undo cancels the drain.

` + cli.ExitCodes,
		RunE: withMembers(o, func(ctx context.Context, c *client.Client, m *membership.View, a []string) error {
			f, err := m.FindNode(a[0])
			if err != nil {
				return err
			}
			name := "node " + eggs.NodeID(f.Id).String()
			if undo {
				err = m.UndrainNode(ctx, f)
			} else if err = m.DrainNode(ctx, f, acceptRisk); err == nil && (acceptRisk || f.Draining) {
				warnOfRisk(ctx, o, m, name, m.DisksOf(f.Id)...)
			}
			if err != nil {
				return explainRefusal("eggs node drain", a[0], err)
			}
			if warning := m.DomainWarning(f); warning != "" && !undo {
				o.Warn("%s: %s", name, warning)
			}
			if undo || noWait {
				sayDraining(ctx, o, m, name, !undo, m.DisksOf(f.Id)...)
				return nil
			}
			return waitDrained(ctx, o, c, name, func(m *membership.View) (membership.Remainder, error) {
				return m.NodeRemainder(ctx, f), nil
			})
		}),
	}
	cmd.Flags().BoolVar(&acceptRisk, "accept-risk", false, "drain even if that puts files at risk")
	cmd.Flags().BoolVar(&undo, "undo", false, "cancel the drain")
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "return without waiting for the drain to finish")
	return cmd
}

func nodeRemoveCommand(o *cli.Options) *cobra.Command {
	var loss lossFlags
	cmd := &cobra.Command{
		Use: "remove NODE", Short: "remove a node from the cluster", Args: cli.Args(cobra.ExactArgs(1)),
		Long: `remove removes an empty node from the cluster (run 'eggs node drain NODE' first). It is refused
if data would be lost. The node's id can never rejoin.

--lost declares the node and its data permanently lost: its replicas are re-created on other
nodes, its disks are retired and their blocks rebuilt from parity, and it is removed once no
group needs it. Until then 'eggs status' shows what is missing. It is refused while the node
responds, and if a group would lose its majority, because that cannot be repaired.

` + lossHelp + `

` + cli.ExitCodes,
		RunE: withMembers(o, func(ctx context.Context, _ *client.Client, m *membership.View, a []string) error {
			f, err := m.FindNode(a[0])
			if err != nil {
				return err
			}
			return removeNode(ctx, o, m, f, loss)
		}),
	}
	loss.add(cmd, "the node and its data are permanently lost")
	return cmd
}

func removeNode(ctx context.Context, o *cli.Options, m *membership.View, f *wire.NodeFact, loss lossFlags) error {
	if warning := safety.RemovalWarning(m.Facts, f.Id); warning != "" {
		o.Warn("node %s: %s", eggs.NodeID(f.Id), warning)
	}
	switch id := eggs.NodeID(f.Id).String(); {
	case f.Removed:
		o.Say("node %s is removed already", id)
	case loss.lost:
		if err := m.DeclareNodeLost(ctx, f, loss.options(o)); err != nil {
			return explainRefusal("eggs node remove --lost", id, err)
		}
		o.Say("node %s is declared lost; 'eggs status' shows what is missing until it is replaced", id)
	default:
		if err := m.RemoveNode(ctx, f); err != nil {
			return explainRefusal("eggs node remove", id, err)
		}
		o.Say("node %s is removed", id)
	}
	return nil
}
