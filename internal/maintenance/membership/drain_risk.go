package membership

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/dustin/go-humanize"

	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/model/placement"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// DrainRisk says why the stored files would not survive the loss of a failure domain without some disks, and what to
// add. It returns "" if the other disks can hold them safely, or are in too few domains for that to be possible.
func (v *View) DrainRisk(ctx context.Context, disks []eggs.DiskID) string {
	var stored []eggs.Parity
	if v.client != nil {
		// A shard that does not answer only makes the sample smaller.
		stored, _ = repair.LayoutsOn(ctx, v.client, disks)
	}
	return v.drainRisk(disks, stored)
}

// drainRisk checks the space for the layout of the root, and the number of domains for the stored layouts too.
func (v *View) drainRisk(disks []eggs.DiskID, stored []eggs.Parity) string {
	routes, leaving := v.status.Routes, clusterfacts.LeavingDisks(v.Facts)
	for _, d := range disks {
		leaving[d] = clusterfacts.Draining
	}
	for _, o := range health.Outlooks(routes, v.status.Spans) {
		var rooms []placement.Room
		domains, moves := map[string]bool{}, false
		for d := range placement.DisksFor(routes, o.Spans) {
			_, leaves := leaving[eggs.DiskID(d.Id)]
			switch {
			case leaves:
				moves = moves || slices.Contains(disks, eggs.DiskID(d.Id)) && v.needsSpace(d, leaving)
			case d.Capacity > 0:
				rooms, domains[d.Domain] = append(rooms, placement.Room{Domain: d.Domain, Bytes: holds(d)}), true
			}
		}
		if !moves || len(domains) < safety.SurvivingDomains {
			continue
		}
		s := placement.SafeSpace(rooms, o.Spans.Parity)
		for _, k := range append([]eggs.Parity{s.Layout}, stored...) {
			isSafe := placement.CanBeSafe(routes, eggs.SpanClass{Class: o.Spans.Class, Parity: k})
			if isSafe && len(domains)*int(k.P) < k.Blocks() {
				return fmt.Sprintf("files would be at risk: %d failure domains stay, which are too few for files of "+
					"%s; add a node, or give them another span policy and rewrite them", len(domains), k)
			}
		}
		if s.Wide < o.Used && placement.CanBeSafe(routes, o.Spans) {
			return fmt.Sprintf("files would be at risk: the disks hold %s, and those that stay can hold only %s of "+
				"that safely; add disks to %s, or delete files", humanize.IBytes(o.Used), humanize.IBytes(s.Wide),
				health.WhereToAdd(routes, s, o.Used))
		}
	}
	return ""
}

// DomainWarning says what a cluster loses if the drain of a node leaves its files or its metadata too few failure
// domains to survive the loss of one. Otherwise it returns "". DrainRisk accepts that, so that a cluster can shrink.
func (v *View) DomainWarning(f *wire.NodeFact) string {
	withDisks := map[uint64]bool{}
	for _, d := range v.Facts.Disks {
		if !d.Retired && !d.Replaced {
			withDisks[d.Node] = true
		}
	}
	hasDisks := func(n *wire.NodeFact) bool { return withDisks[n.Id] }
	hasReplicas := func(n *wire.NodeFact) bool { return n.Roles&metaRole != 0 }
	const format = "%s will not survive the loss of a failure domain: that takes %d of them, and the drain leaves " +
		"%d; add a node in another one, or cancel the drain with --undo"
	if stay, tooFew := v.domainsWithout(f, hasDisks); tooFew {
		return fmt.Sprintf(format, "files", safety.SurvivingDomains, stay)
	}
	if stay, tooFew := v.domainsWithout(f, hasReplicas); tooFew {
		return fmt.Sprintf(format, "the metadata", safety.SurvivingDomains, stay)
	}
	return ""
}

// domainsWithout counts the failure domains in which a node of some kind stays after the drain of f. tooFew means that
// f is the last such node of its domain, and that the cluster has enough domains now but will not have.
func (v *View) domainsWithout(f *wire.NodeFact, isOfKind func(*wire.NodeFact) bool) (stay int, tooFew bool) {
	domainOf := func(n *wire.NodeFact) string { return cmp.Or(n.Domain, eggs.NodeID(n.Id).String()) }
	present, staying := map[string]bool{}, map[string]bool{}
	for _, n := range v.Facts.Nodes {
		if n.Removed || n.Lost || !isOfKind(n) {
			continue
		}
		present[domainOf(n)] = true
		if n.Id != f.Id && !n.Draining {
			staying[domainOf(n)] = true
		}
	}
	isLast := isOfKind(f) && !staying[domainOf(f)]
	return len(staying), isLast && len(present) >= safety.SurvivingDomains && len(staying) < safety.SurvivingDomains
}

// holds returns the most bytes that a disk has after a drain of others.
func holds(d *wire.RouteDisk) uint64 {
	used := d.Capacity - min(d.Free, d.Capacity)
	if !d.Writable && !d.Paused {
		return used
	}
	return max(used, d.Capacity-d.Capacity/safety.HeadroomShare) // d.Headroom grows to that as the disk fills
}

// needsSpace reports whether the drain of a disk takes space from the others. It does not if the disk is empty, or
// shares its device with one that stays, as in a trial on one machine.
func (v *View) needsSpace(d *wire.RouteDisk, leaving map[eggs.DiskID]clusterfacts.Leaving) bool {
	own := v.served[d.Id]
	if own == nil {
		return true
	}
	for id, other := range v.served {
		_, leaves := leaving[eggs.DiskID(id)]
		if !leaves && other.Node != own.Node && other.Device == own.Device && v.isSameMachine(other.Node, own.Node) {
			return false
		}
	}
	return own.Blocks > 0
}

// isSameMachine compares the addresses of two nodes that respond. Host names need not be unique.
func (v *View) isSameMachine(a, b uint64) bool {
	hostA, _, _ := net.SplitHostPort(v.responding[a].GetAddress())
	hostB, _, _ := net.SplitHostPort(v.responding[b].GetAddress())
	return hostA == hostB || net.ParseIP(hostA).IsLoopback()
}
