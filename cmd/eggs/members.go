package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

// members are the cluster's nodes and disks, as the coordinator has recorded them and as they describe themselves.
type members struct {
	facts      *wire.Facts
	status     *client.ClusterStatus
	responding map[uint64]*wire.NodeStatus
	disks      map[uint64]*wire.DiskStatus // those that a node serves
	failed     map[uint64]*wire.DiskStatus // those that a node knows and does not serve
	hosts      map[eggs.NodeID]string      // see host
	// stale: the coordinator has no leader, so the facts are those that the nodes remember and can't be changed.
	stale bool
}

// readMembers asks the nodes first, which answer even if there is no majority.
func readMembers(ctx context.Context, c *client.Client) (*members, error) {
	st, err := c.ClusterStatus(ctx)
	if err != nil {
		return nil, err
	}
	m := &members{
		facts: st.NewestFacts(), status: st, responding: map[uint64]*wire.NodeStatus{},
		disks: map[uint64]*wire.DiskStatus{}, failed: map[uint64]*wire.DiskStatus{},
	}
	// Without a majority the coordinator would be waited for.
	if m.stale = st.NoMajority() && st.Routes.Leaders[eggs.CDCGroup] == 0; !m.stale {
		if m.facts, err = clusterfacts.Fetch(ctx, c); err != nil {
			return nil, err
		}
	}
	if len(m.facts.Nodes) == 0 { // a node that has just started knows only which nodes answer
		m.facts = &wire.Facts{}
		for _, n := range st.Routes.Nodes {
			m.facts.Nodes = append(m.facts.Nodes, &wire.NodeFact{Id: n.Id, Address: n.Address, Domain: n.Domain})
		}
	}
	for _, n := range st.Nodes {
		m.responding[n.Id] = n
		for _, d := range n.Disks {
			switch {
			case d.Id != 0 && d.Error == "":
				m.disks[d.Id] = d
			case d.Id != 0:
				m.failed[d.Id] = d
			}
		}
	}
	return m, nil
}

// warnStale tells the user if the facts are not those of the coordinator.
func (m *members) warnStale(o *options) {
	if m.stale {
		o.say("the coordinator has no leader: this is what the nodes that answer remember")
	}
}

// checkCoordinator fails if the coordinator has no leader: a change would wait for one.
func (m *members) checkCoordinator(op, name string) error {
	if !m.stale {
		return nil
	}
	return &eggs.Error{Op: op, Name: name, Kind: eggs.Unavailable, Err: errors.New(
		"the coordinator has no leader, so nothing can be recorded" + outage(m.status))}
}

// outage says what makes the cluster unavailable, and what to do.
func outage(st *client.ClusterStatus) string {
	for _, p := range st.Problems {
		if p.Unavailable {
			return ": " + p.What + "; " + p.Doing
		}
	}
	return ""
}

// checkMajority fails within seconds if some groups can't answer. Long work that needs every group begins with it.
func checkMajority(ctx context.Context, c *client.Client) error {
	st, err := c.ClusterStatus(ctx)
	if err != nil || !st.NoMajority() {
		return err
	}
	return plainError{"this needs all groups" + outage(st), eggs.Unavailable}
}

// node finds a node by its id, the beginning of its id, its address, or its host name with or without the domain. Of
// several at one address it returns the newest.
func (m *members) node(name string) (*wire.NodeFact, error) {
	var found []*wire.NodeFact
	for _, n := range m.facts.Nodes {
		host := m.host(n.Id)
		short, _, _ := strings.Cut(host, ".")
		named := n.Address == name || host != "" && (strings.EqualFold(host, name) || strings.EqualFold(short, name))
		if strings.HasPrefix(eggs.NodeID(n.Id).String(), name) || named && !n.Removed {
			found = append(found, n)
		}
	}
	if len(found) > 1 && found[0].Address == name {
		slices.SortFunc(found, func(a, b *wire.NodeFact) int { return int((b.Joined - a.Joined) >> 32) })
		found = found[:1]
	}
	switch len(found) {
	case 0:
		return nil, &eggs.Error{Op: "eggs node", Name: name, Kind: eggs.NotExist}
	case 1:
		return found[0], nil
	}
	var ids []string
	for _, n := range found {
		ids = append(ids, eggs.NodeID(n.Id).String()+" at "+n.Address)
	}
	return nil, usageError{fmt.Errorf("%s is ambiguous; give one of the ids %s", quoted(name), strings.Join(ids, ", "))}
}

// host returns a node's host name, or "" if it is not known.
func (m *members) host(node uint64) string {
	if m.hosts == nil {
		m.hosts = m.status.Hosts()
	}
	return m.hosts[eggs.NodeID(node)]
}

// disk finds a disk by its id or the beginning of its id.
func (m *members) disk(name string) (*wire.DiskFact, error) {
	var found []*wire.DiskFact
	for _, d := range m.facts.Disks {
		if strings.HasPrefix(eggs.DiskID(d.Id).String(), name) {
			found = append(found, d)
		}
	}
	switch len(found) {
	case 0:
		return nil, &eggs.Error{Op: "eggs disk", Name: name, Kind: eggs.NotExist}
	case 1:
		return found[0], nil
	}
	return nil, usageError{fmt.Errorf("%s: %d disks begin so; give more of the id", name, len(found))}
}

// replicas counts the groups that a node is a member of, and those that it leads.
func (m *members) replicas(node uint64) (holds, leads int) {
	for _, g := range m.facts.Groups {
		if slices.Contains(slices.Concat(g.Voters, g.Learners, g.Leaving), node) {
			holds++
		}
	}
	for _, l := range m.status.Routes.GetLeaders() {
		if l == node {
			leads++
		}
	}
	return holds, leads
}

// blocks counts the blocks on a node's disks. If a disk is not served, its blocks are missing, and known is false.
func (m *members) blocks(node uint64) (blocks uint64, known bool) {
	known = true
	for _, d := range m.disksOf(node) {
		if s := m.disks[uint64(d)]; s != nil {
			blocks += s.Blocks
		} else {
			known = false
		}
	}
	return blocks, known
}

// disksOf lists a node's disks that are not retired.
func (m *members) disksOf(node uint64) (all []eggs.DiskID) {
	for _, d := range m.facts.Disks {
		if d.Node == node && !d.Retired {
			all = append(all, eggs.DiskID(d.Id))
		}
	}
	return all
}

// disksInUse lists the disks that must be empty before a node is removed. A retired disk that is still served is one
// of them: it may have the only copy of a block.
func (m *members) disksInUse(node uint64) (all []eggs.DiskID) {
	for _, d := range m.facts.Disks {
		if d.Node == node && (!d.Retired || m.disks[d.Id] != nil) {
			all = append(all, eggs.DiskID(d.Id))
		}
	}
	return all
}

// filesOnDisk counts files with blocks on a disk, by the shards' reverse index, up to limit.
func filesOnDisk(ctx context.Context, c *client.Client, disk uint64, limit int) (int, error) {
	const concurrent = 16 // shards; one at a time takes many seconds for each disk of a busy cluster
	var count atomic.Int64
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(concurrent)
	for s := uint32(0); s < eggs.Shards && count.Load() < int64(limit); s++ {
		g.Go(func() error {
			a, err := c.Query(ctx, &wire.ShardQuery{Shard: s, Query: &wire.ShardQuery_FilesOnDisk{
				FilesOnDisk: &wire.FilesOnDisk{Disk: disk, Limit: uint32(limit)},
			}})
			count.Add(int64(len(a.GetFilesOnDisk().GetFiles())))
			return err
		})
	}
	err := g.Wait()
	return min(int(count.Load()), limit), err
}

func refuse(op, name, format string, a ...any) error {
	return &eggs.Error{Op: op, Name: name, Kind: eggs.Conflict, Err: fmt.Errorf(format, a...)}
}

func putNode(ctx context.Context, c *client.Client, n *wire.NodeFact, mask uint32) error {
	_, err := c.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_PutNode{PutNode: &wire.PutNode{Node: n, Mask: mask}}})
	return err
}

func putDisk(ctx context.Context, c *client.Client, d *wire.DiskFact, mask uint32) error {
	_, err := c.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_PutDisk{PutDisk: &wire.PutDisk{Disk: d, Mask: mask}}})
	return err
}

// The bits of PutNode.mask and PutDisk.mask that an operator sets.
const (
	maskDraining = 1
	maskLost     = 4

	maskNoWrite      = 1
	maskDiskDraining = 2
	maskRetired      = 4
)

// withMembers is withClient for a command that needs the cluster's members.
func withMembers(o *options, do func(context.Context, *client.Client, *members, []string) error) func(
	*cobra.Command, []string,
) error {
	return clientCommand(func(ctx context.Context, c *client.Client, a []string) error {
		m, err := readMembers(ctx, c)
		if err != nil {
			return err
		}
		return do(ctx, c, m, a)
	}).connectedBy(o.openFailFast)
}
