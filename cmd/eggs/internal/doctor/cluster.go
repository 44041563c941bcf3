package doctor

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/membership"
	"eggsfs/wire"
)

// Thresholds of doctor's checks.
const (
	maxClockOffset = 10 * time.Second // the same limit as between nodes
	nearFull       = 0.9              // of a disk
	gossipGrace    = time.Minute      // gossip converges in seconds; younger nodes are not checked
)

// checkCluster checks the nodes' status reports.
func (cfg Config) checkCluster(ctx context.Context, c *client.Client) (all findings) {
	if c.Root() != eggs.Root {
		all.add(OK, "", "the key is confined to a volume, so the state of the cluster is not checked")
		return all
	}
	st, err := c.ClusterStatus(ctx)
	if err != nil {
		all.add(Fail, "if the nodes can be reached, their logs say what they wait for",
			"the cluster does not report its status: %s", cfg.ErrorText(err))
		return all
	}
	for _, p := range st.Problems {
		state := Warn
		if p.Unavailable {
			state = Fail
		}
		all.add(state, p.Doing, "%s", p.What)
	}
	if len(all) == 0 {
		all.add(OK, "", "cluster %s is %s, and its %s answer from here", st.Cluster, st.Health,
			display.Count(len(st.Nodes), "node"))
	}
	return slices.Concat(all, checkAddresses(st.Nodes), checkGossip(st.Nodes, time.Now()), checkVersions(st),
		checkSpace(st.Nodes), checkDevices(st.Nodes), checkClock(cfg.nodeClocks(ctx, c, st.Nodes)))
}

func nodeName(n *wire.NodeStatus) string {
	return fmt.Sprintf("node %s at %s", display.ShortID(n.Id), n.Address)
}

// checkAddresses finds nodes that advertise a loopback or wildcard address.
func checkAddresses(nodes []*wire.NodeStatus) (all findings) {
	onlyHere := func(n *wire.NodeStatus) bool {
		host, _, _ := net.SplitHostPort(n.Address)
		ip := net.ParseIP(host)
		return host == "localhost" || ip != nil && (ip.IsLoopback() || ip.IsUnspecified())
	}
	here := 0
	for _, n := range nodes {
		if onlyHere(n) {
			here++
		}
	}
	if here == 0 || here == len(nodes) && len(nodes) > 1 { // all are on one machine
		return nil
	}
	for _, n := range nodes {
		switch {
		case !onlyHere(n):
		case len(nodes) == 1:
			all.add(OK, "before others join, start it with --listen or --advertise and an address that they reach",
				"%s can only be reached from its own machine", nodeName(n))
		default:
			all.add(Fail, "start it with --advertise HOST:PORT, an address that the others reach",
				"%s advertises a wildcard or loopback address, which other nodes cannot use", nodeName(n))
		}
	}
	return all
}

// checkGossip finds nodes that respond here, but whose gossip does not reach other nodes.
func checkGossip(nodes []*wire.NodeStatus, now time.Time) (all findings) {
	pairs, noUDP := 0, false
	for _, n := range nodes {
		heard := map[uint64]string{}
		for _, m := range n.Members {
			heard[m.Id] = m.State
			noUDP = noUDP || m.TcpOnly // which is a problem of the cluster's status
		}
		for _, m := range nodes {
			young := now.Sub(eggs.Time(max(n.Started, m.Started)).Std()) < gossipGrace
			if m.Id == n.Id || heard[m.Id] == "alive" || young {
				continue
			}
			if pairs++; pairs <= 5 {
				all.add(Fail, "allow TCP and UDP between the two, in both directions",
					"%s gets no gossip from %s, which is reachable from here", nodeName(n), nodeName(m))
			}
		}
	}
	if pairs > 5 {
		all.add(Fail, "", "the same applies to %s more", display.Count(pairs-5, "pair"))
	}
	if pairs == 0 && !noUDP && len(nodes) > 1 {
		all.add(OK, "", "all nodes can reach each other")
	}
	return all
}

// checkVersions finds an upgrade that was left half done.
func checkVersions(st *client.ClusterStatus) (all findings) {
	nodes := map[string]int{}
	for _, n := range st.Nodes {
		nodes[n.Version]++
	}
	protocol, next := membership.Protocol(st)
	if len(nodes) == 1 && next == 0 {
		all.add(OK, "", "all nodes have the same version, and speak protocol %d", protocol)
		return all
	}
	var each []string
	for _, v := range slices.Sorted(maps.Keys(nodes)) {
		each = append(each, fmt.Sprintf("%s on %s", v, display.Count(nodes[v], "node")))
	}
	all.add(Warn, "upgrade the others, one after the other: 'eggs node list' shows which",
		"the nodes have different versions: %s; the cluster speaks protocol %d", strings.Join(each, ", "), protocol)
	return all
}

// checkSpace finds disks that are nearly full, before files can't be written.
func checkSpace(nodes []*wire.NodeStatus) (all findings) {
	disks := 0
	for _, n := range nodes {
		full := 0
		for _, d := range n.Disks {
			disks++
			if d.Error == "" && d.Capacity > 0 && float64(d.Free) < (1-nearFull)*float64(d.Capacity) {
				full++
			}
		}
		if full > 0 {
			all.add(Warn, "remove files and free their space with 'eggs gc --now PATH', or add disks or nodes; "+
				"'eggs disk list' shows each", "%d of %s of %s are more than %.0f %% full", full,
				display.Count(len(n.Disks), "disk"), nodeName(n), 100*nearFull)
		}
	}
	if len(all) == 0 && disks > 0 {
		all.add(OK, "", "no disk is more than %.0f %% full", 100*nearFull)
	}
	return all
}

// clockAnswer is a node's clock, and when it was read.
type clockAnswer struct {
	*wire.Pong
	at time.Time
}

// nodeClocks asks the nodes for their clocks. The time of a group is no reference: it stays ahead after a clock was.
func (cfg Config) nodeClocks(ctx context.Context, c *client.Client, nodes []*wire.NodeStatus) (all []clockAnswer) {
	ctx, cancel := context.WithTimeout(ctx, cfg.StepTimeout)
	defer cancel()
	for _, n := range nodes {
		m, err := c.CallNode(ctx, eggs.NodeID(n.Id), wire.MethodPing, &wire.Ping{},
			func() wire.Message { return &wire.Pong{} })
		if err == nil { // otherwise status reports the node
			all = append(all, clockAnswer{m.(*wire.Pong), time.Now()})
		}
	}
	return all
}

// checkClock blames the clock of this machine only if it agrees with no node's. The nodes compare theirs by
// themselves. While a node holds back a jump, either of its two times may be right.
func checkClock(nodes []clockAnswer) (all findings) {
	var offsets []time.Duration
	for _, n := range nodes {
		off := n.at.Sub(eggs.Time(n.Clock).Std())
		offsets = append(offsets, off, off+time.Duration(n.Held))
	}
	if len(offsets) == 0 {
		return nil
	}
	off := slices.MinFunc(offsets, func(a, b time.Duration) int { return cmp.Compare(a.Abs(), b.Abs()) })
	if off = off.Round(time.Second); off.Abs() > maxClockOffset {
		side := "ahead of"
		if off < 0 {
			side = "behind"
		}
		all.add(Warn, "compare 'date' here and on the nodes, and set the clock that is wrong: chronyc makestep, or "+
			"systemctl restart systemd-timesyncd", "the clock of this machine is %s %s the cluster's",
			display.Duration(off.Abs()), side)
		return all
	}
	all.add(OK, "", "the clock of this machine agrees with the cluster's")
	return all
}
