package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

func nodeCommand(o *options) *cobra.Command {
	cmd := &cobra.Command{
		Use: "node", Short: "list, drain and remove nodes", Args: args(cobra.NoArgs),
		Long: `Specify a node by its id, a prefix of the id, its address or its host name. A name that
matches several nodes is rejected.

` + exitCodes,
	}
	cmd.AddCommand(nodeListCommand(o), nodeOKToStopCommand(o), nodeDrainCommand(o), nodeRemoveCommand(o))
	return cmd
}

type nodeRow struct {
	ID       string `json:"id"`
	Host     string `json:"host,omitempty"`
	Address  string `json:"address"`
	Domain   string `json:"failure_domain"`
	State    string `json:"state"` // ready, starting, down, draining, drained, lost or removed
	Replicas int    `json:"replicas"`
	Leads    int    `json:"leads"`
	Disks    int    `json:"disks"`
	Blocks   uint64 `json:"blocks"`
	Known    bool   `json:"blocks_known"` // false: a disk is not served, so there may be more
	Version  string `json:"version,omitempty"`
	Protocol uint32 `json:"protocol"`
}

// stateOf returns the state of a node by its own status, which is nil if it does not answer.
func stateOf(n *wire.NodeStatus) string {
	switch {
	case n == nil:
		return "down"
	case n.Ready:
		return "ready"
	}
	return "starting"
}

func (m *members) nodeRow(f *wire.NodeFact) nodeRow {
	r := nodeRow{
		ID: eggs.NodeID(f.Id).String(), Address: f.Address, Domain: f.Domain, Protocol: f.Protocol,
		Host: m.host(f.Id), Disks: len(m.disksOf(f.Id)),
		State: stateOf(m.responding[f.Id]), Version: m.responding[f.Id].GetVersion(),
	}
	r.Replicas, r.Leads = m.replicas(f.Id)
	r.Blocks, r.Known = m.blocks(f.Id)
	switch {
	case f.Removed:
		r.State = "removed"
	case f.Lost:
		r.State = "lost"
	case f.Draining && r.State == "down":
		r.State = "down, draining"
	case f.Draining:
		r.State = "draining"
	}
	return r
}

// listedNode is nodeRow with the state "drained" for a node that can be removed.
func (m *members) listedNode(ctx context.Context, c *client.Client, f *wire.NodeFact) nodeRow {
	const limit = 5 * time.Second // the check asks every shard, and the list is needed most while one is down
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	r := m.nodeRow(f)
	if r.State == "draining" && m.leftOnNode(ctx, c, f).n == 0 {
		r.State = "drained"
	}
	return r
}

func nodeListCommand(o *options) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "list", Short: "list nodes with their state, replicas and blocks", Args: args(cobra.NoArgs),
		Long: `list shows every node: its state (ready, starting, down, draining, drained, lost), the
replicas that it holds and leads, the blocks on its disks, its software version, and the
newest protocol that it supports ('eggs status' shows the cluster's protocol). --all
includes removed nodes.

` + exitCodes,
		RunE: withMembers(o, func(ctx context.Context, c *client.Client, m *members, _ []string) error {
			rows := []nodeRow{}
			for _, f := range m.facts.Nodes {
				if all || !f.Removed {
					rows = append(rows, m.listedNode(ctx, c, f))
				}
			}
			m.warnStale(o)
			if o.json() {
				return printJSON(rows)
			}
			w := newTable(stdout,
				"NODE\tADDRESS\tDOMAIN\tSTATE\tREPLICAS\tLEADS\tDISKS\tBLOCKS\tVERSION\tPROTOCOL\tHOST")
			for _, r := range rows {
				blocks := fmt.Sprint(r.Blocks)
				if !r.Known {
					blocks += "+?"
				}
				fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%d\t%d\t%d\t%s\t%s\t%d\t%s\n",
					r.ID, quoted(r.Address), quoted(r.Domain),
					r.State, r.Replicas, r.Leads, r.Disks, blocks, display.Cell(r.Version), r.Protocol,
					display.Cell(r.Host))
			}
			return w.Flush()
		}),
	}
	cmd.Flags().BoolVar(&all, "all", false, "include removed nodes")
	return cmd
}

func nodeDrainCommand(o *options) *cobra.Command {
	var undo, noWait bool
	cmd := &cobra.Command{
		Use: "drain NODE", Short: "move all replicas and blocks off a node, without downtime",
		Args: args(cobra.ExactArgs(1)),
		Long: `drain moves a node's replicas, leaderships and blocks to the other nodes and waits until it
is empty; 'eggs node remove' can then remove it. It is refused if too few nodes would remain.
Ctrl-C stops waiting, but the drain continues. --undo cancels the drain.

` + exitCodes,
		RunE: withMembers(o, func(ctx context.Context, c *client.Client, m *members, a []string) error {
			f, err := m.node(a[0])
			if err != nil {
				return err
			}
			if !undo {
				if err := m.checkDrain(f); err != nil {
					return err
				}
			}
			if err := m.checkCoordinator("eggs node drain", a[0]); err != nil {
				return err
			}
			if err := putNode(ctx, c, &wire.NodeFact{Id: f.Id, Draining: !undo}, maskDraining); err != nil {
				return err
			}
			if undo || noWait {
				o.sayDraining(ctx, c, "node "+eggs.NodeID(f.Id).String(), !undo, m.disksOf(f.Id)...)
				return nil
			}
			return waitDrained(ctx, o, "node "+eggs.NodeID(f.Id).String(), func() (drainLeft, error) {
				m, err := readMembers(ctx, c)
				if err != nil {
					return drainLeft{n: 1, text: err.Error(), stuck: func() string { return "" }}, nil
				}
				return m.leftOnNode(ctx, c, f), nil
			})
		}),
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "cancel the drain")
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "return without waiting for the drain to finish")
	return cmd
}

// checkDrain fails if the other nodes are too few for the voters of each group.
func (m *members) checkDrain(f *wire.NodeFact) error {
	const meta = 1 // role
	others, voters := 0, 0
	for _, n := range m.facts.Nodes {
		if n.Id != f.Id && n.Roles&meta != 0 && !n.Draining && !n.Lost && !n.Removed {
			others++
		}
	}
	for _, g := range m.facts.Groups {
		voters = max(voters, len(g.Voters)-len(g.Leaving))
	}
	voters = min(voters, int(m.facts.Replicas))
	if holds, _ := m.replicas(f.Id); holds > 0 && others < voters {
		return refuse("eggs node drain", eggs.NodeID(f.Id).String(), "each group has %d voters and only "+
			"%d other nodes could hold them: join another node, or ask for fewer with "+
			"'eggs cluster set replicas=N'", voters, others)
	}
	return nil
}

func nodeRemoveCommand(o *options) *cobra.Command {
	var loss lossFlags
	cmd := &cobra.Command{
		Use: "remove NODE", Short: "remove a node from the cluster", Args: args(cobra.ExactArgs(1)),
		Long: `remove removes an empty node from the cluster (run 'eggs node drain' first). It is refused
if data would be lost. The node's id can never rejoin.

--lost declares the node and its data permanently lost: its replicas are re-created on other
nodes, its disks are retired and their blocks rebuilt from parity, and it is removed once no
group needs it. Until then 'eggs status' shows what is missing. It is refused while the node
responds, and if a group would lose its majority, because that cannot be repaired.

` + lossHelp + `

` + exitCodes,
		RunE: withMembers(o, func(ctx context.Context, c *client.Client, m *members, a []string) error {
			f, err := m.node(a[0])
			switch {
			case err != nil:
				return err
			case f.Removed:
				o.say("node %s is removed already", eggs.NodeID(f.Id))
				return nil
			case loss.lost:
				return declareLost(ctx, o, c, m, f, &loss)
			}
			return removeNode(ctx, o, c, m, f)
		}),
	}
	loss.add(cmd, "the node and its data are permanently lost")
	return cmd
}

func removeNode(ctx context.Context, o *options, c *client.Client, m *members, f *wire.NodeFact) error {
	const op = "eggs node remove"
	name := eggs.NodeID(f.Id).String()
	if err := m.checkCoordinator(op, name); err != nil {
		return err
	}
	if holds, _ := m.replicas(f.Id); holds > 0 {
		return refuse(op, name, "it holds %d replicas: 'eggs node drain' it first, or say --lost "+
			"if it is permanently lost", holds)
	}
	for _, d := range m.disksInUse(f.Id) {
		if err := emptyDisk(ctx, c, op, uint64(d)); err != nil {
			return err
		}
	}
	if err := m.checkRetiredDisks(ctx, c, op, f); err != nil {
		return err
	}
	for _, d := range m.disksOf(f.Id) {
		retired := &wire.DiskFact{Id: uint64(d), Retired: true, Why: "its node was removed"}
		if err := putDisk(ctx, c, retired, maskRetired); err != nil {
			return err
		}
	}
	if _, err := c.CDC(ctx, &wire.CdcRequest{
		Op: &wire.CdcRequest_RemoveNode{RemoveNode: &wire.RemoveNode{Id: f.Id}},
	}); err != nil {
		return err
	}
	o.say("node %s is removed", name)
	return nil
}

func declareLost(
	ctx context.Context, o *options, c *client.Client, m *members, f *wire.NodeFact, loss *lossFlags,
) error {
	const op = "eggs node remove --lost"
	name := eggs.NodeID(f.Id).String()
	if m.responding[f.Id] != nil {
		return refuse(op, name, "it answers: 'eggs node drain' moves what it holds, without loss; or stop it first")
	}
	for _, g := range m.facts.Groups {
		if !slices.Contains(g.Voters, f.Id) {
			continue
		}
		up := 0
		for _, v := range g.Voters {
			if v != f.Id && m.responding[v] != nil {
				up++
			}
		}
		if up <= len(g.Voters)/2 {
			return refuse(op, name, "group %s would have %d of %d voters left, no majority, and could never be "+
				"repaired: start its other nodes first", eggs.GroupID(g.Group), up, len(g.Voters))
		}
	}
	if err := m.checkCoordinator(op, name); err != nil {
		return err
	}
	if !f.Lost {
		disks := append(m.disksOf(f.Id), m.retiredDisksOf(f.Id)...)
		if err := loss.confirm(ctx, o, c, m, op, name, disks); err != nil {
			return err
		}
	}
	if err := putNode(ctx, c, &wire.NodeFact{Id: f.Id, Lost: true}, maskLost); err != nil {
		return err
	}
	o.say("node %s is declared lost; 'eggs status' shows what is missing until it is replaced", name)
	return nil
}
