package membership

import (
	"context"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

// View is the cluster's nodes and disks at one moment, as the coordinator has recorded them and as they describe
// themselves. It is not updated by the changes that are made through it, and is not safe for concurrent use.
type View struct {
	Facts *wire.Facts
	// Stale: the coordinator has no leader, so the facts are those that the nodes remember and can't be changed.
	Stale bool

	client     *client.Client
	status     *client.ClusterStatus
	responding map[uint64]*wire.NodeStatus
	served     map[uint64]*wire.DiskStatus // the disks that a node serves
	failed     map[uint64]*wire.DiskStatus // the disks that a node knows and does not serve
	hosts      map[eggs.NodeID]string      // see Host
	stopped    []eggs.GroupID              // see health.StoppedGroups
}

// Read returns the current view. It asks the nodes first, which answer even if there is no majority.
func Read(ctx context.Context, c *client.Client) (*View, error) {
	st, err := c.ClusterStatus(ctx)
	if err != nil {
		return nil, err
	}
	v := FromStatus(c, st)
	// Without a majority the coordinator would be waited for.
	if v.Stale = st.NoMajority() && st.Routes.Leaders[eggs.CDCGroup] == 0; !v.Stale {
		if v.Facts, err = clusterfacts.Fetch(ctx, c); err != nil {
			return nil, err
		}
	}
	if len(v.Facts.Nodes) == 0 { // a node that has just started knows only which nodes answer
		v.Facts = &wire.Facts{}
		for _, n := range st.Routes.Nodes {
			v.Facts.Nodes = append(v.Facts.Nodes, &wire.NodeFact{Id: n.Id, Address: n.Address, Domain: n.Domain})
		}
	}
	return v, nil
}

// FromStatus returns a view with the newest facts that the nodes have reported. They may lag behind the coordinator's,
// so it is for reports; use Read before a change.
func FromStatus(c *client.Client, st *client.ClusterStatus) *View {
	v := &View{
		Facts: st.NewestFacts(), client: c, status: st, responding: map[uint64]*wire.NodeStatus{},
		served: map[uint64]*wire.DiskStatus{}, failed: map[uint64]*wire.DiskStatus{},
		stopped: health.StoppedGroups(st.Nodes),
	}
	for _, n := range st.Nodes {
		v.responding[n.Id] = n
		for _, d := range n.Disks {
			switch {
			case d.Id != 0 && d.Error == "":
				v.served[d.Id] = d
			case d.Id != 0:
				v.failed[d.Id] = d
			}
		}
	}
	return v
}

// NodeStatus returns a node's report, or nil if it does not respond.
func (v *View) NodeStatus(node uint64) *wire.NodeStatus { return v.responding[node] }

// ServedDisk returns a disk's report, or nil if no node serves it.
func (v *View) ServedDisk(disk uint64) *wire.DiskStatus { return v.served[disk] }

// FailedDisk returns the report of a node that knows a disk and can't serve it, or nil.
func (v *View) FailedDisk(disk uint64) *wire.DiskStatus { return v.failed[disk] }

// Host returns a node's host name, or "" if it is not known.
func (v *View) Host(node uint64) string {
	if v.hosts == nil {
		v.hosts = v.status.Hosts()
	}
	return v.hosts[eggs.NodeID(node)]
}

// Replicas counts the groups that a node is a member of, and those that it leads.
func (v *View) Replicas(node uint64) (holds, leads int) {
	for _, g := range v.Facts.Groups {
		if slices.Contains(slices.Concat(g.Voters, g.Learners, g.Leaving), node) {
			holds++
		}
	}
	for _, l := range v.status.Routes.GetLeaders() {
		if l == node {
			leads++
		}
	}
	return holds, leads
}

// Blocks counts the blocks on a node's disks. If a disk is not served, its blocks are missing, and known is false.
func (v *View) Blocks(node uint64) (blocks uint64, known bool) {
	known = true
	for _, d := range v.DisksOf(node) {
		if s := v.served[uint64(d)]; s != nil {
			blocks += s.Blocks
		} else {
			known = false
		}
	}
	return blocks, known
}

// DisksOf lists a node's disks that are not retired.
func (v *View) DisksOf(node uint64) (all []eggs.DiskID) {
	for _, d := range v.Facts.Disks {
		if d.Node == node && !d.Retired {
			all = append(all, eggs.DiskID(d.Id))
		}
	}
	return all
}

// disksInUse lists the disks that must be empty before a node is removed. A retired disk that is still served is one
// of them: it may have the only copy of a block.
func (v *View) disksInUse(node uint64) (all []eggs.DiskID) {
	for _, d := range v.Facts.Disks {
		if d.Node == node && (!d.Retired || v.served[d.Id] != nil) {
			all = append(all, eggs.DiskID(d.Id))
		}
	}
	return all
}

// retiredDisksOf lists the retired disks of a node that no node serves. The disks of a node that is down are retired
// automatically, and can be read again when it starts.
func (v *View) retiredDisksOf(node uint64) (all []eggs.DiskID) {
	for _, d := range v.Facts.Disks {
		if d.Node == node && d.Retired && v.served[d.Id] == nil {
			all = append(all, eggs.DiskID(d.Id))
		}
	}
	return all
}
