package monitorcmd

import (
	"context"
	"maps"
	"slices"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// span explains one span, and classifies it as its shard does.
func (e *explainer) span(ctx context.Context, s *client.BlockSpan) (explainedSpan, safety.Classes, error) {
	y := explainedSpan{Offset: s.Offset, Size: s.Size, Parity: s.Parity.String(), Crowded: e.placement.Unbalanced(s)}
	if s.Want != (eggs.Parity{}) {
		y.Wanted = s.Want.String()
	}
	described := safety.Span{Parity: s.Parity, Want: s.Want, Provisional: s.Provisional}
	domains, drives := map[string]int{}, map[string]int{}
	for _, b := range s.Blocks {
		node := e.topology.Nodes[eggs.DiskID(b.Disk)]
		x := explainedBlock{
			Block: eggs.BlockID(b.Block).String(), Disk: eggs.DiskID(b.Disk).String(), Node: node.String(),
			Domain: e.domains[b.Disk],
		}
		state, err := e.blockState(ctx, s, b, &x)
		if err != nil {
			return y, 0, err
		}
		if state == safety.Good {
			y.Good++
			domains[x.Domain]++
			for _, drive := range e.drivesOf(ctx, node, b.Disk) {
				drives[drive]++
			}
		}
		y.Blocks = append(y.Blocks, x)
		described.Blocks = append(described.Blocks, safety.Block{Node: node, State: state})
	}
	y.spare = y.Good - int(s.Parity.D)
	y.Disks, y.Domains = min(y.spare, survivesDomains(drives, y.spare)), survivesDomains(domains, y.spare)
	return y, described.Classes(e.topology.Parity), nil
}

// blockState returns the state of a block, and describes it in x. With --check it reports what the shard does not know.
func (e *explainer) blockState(ctx context.Context, s *client.BlockSpan, b *wire.Certificate, x *explainedBlock) (
	safety.State, error,
) {
	disk, marked := eggs.DiskID(b.Disk), slices.Contains(s.Damaged, b.Block)
	state := e.topology.State(disk, false)
	switch {
	case state == safety.Gone, state == safety.Down && e.leaving[disk] == clusterfacts.Absent:
		x.State = e.leaving[disk].String() // retired or absent
	case state == safety.Down:
		x.State = "out of reach"
	case e.leaving[disk] != clusterfacts.Stays: // a retired disk that is served can be read, too
		x.State = "draining"
	default:
		x.State = "good"
	}
	if !e.check || state != safety.Good {
		if marked {
			state, x.State = safety.Damaged, "damaged"
		}
		return state, nil
	}
	switch err := e.c.CheckBlock(ctx, b); {
	case err == nil:
	case eggs.KindOf(err) == eggs.NotExist:
		state, x.State = safety.Damaged, "missing"
	case eggs.KindOf(err) == eggs.Corrupt:
		state, x.State = safety.Damaged, "wrong"
	case eggs.KindOf(err) == eggs.Permission:
		return state, err
	default:
		x.State = "out of reach"
		return safety.Down, nil
	}
	if marked == (state == safety.Damaged) {
		return state, nil
	}
	return state, client.ReportBad(ctx, e.c, &wire.BadBlock{
		File: uint64(s.File), Offset: uint64(s.Offset), Disk: b.Disk, Block: b.Block,
	})
}

// survivesDomains returns how many failure domains can fail, whichever they are, if as many blocks as spare can be
// missing.
func survivesDomains(blocks map[string]int, spare int) int {
	counts := slices.Sorted(maps.Values(blocks))
	slices.Reverse(counts)
	for i, n := range counts {
		if spare -= n; spare < 0 {
			return i
		}
	}
	return len(counts)
}

// drivesOf names the drives of a node that hold a disk. The disks that a node simulates are folders on one drive.
func (e *explainer) drivesOf(ctx context.Context, node eggs.NodeID, disk uint64) (drives []string) {
	if _, asked := e.reports[node]; !asked {
		e.reports[node], _ = e.c.NodeStatus(ctx, node) // without its report, each disk counts as a drive
	}
	disks := e.reports[node].GetDisks()
	i := slices.IndexFunc(disks, func(d *wire.DiskStatus) bool { return d.Id == disk })
	if i < 0 {
		return []string{eggs.DiskID(disk).String()}
	}
	for device := range strings.SplitSeq(disks[i].Device, health.DeviceSeparator) {
		drives = append(drives, node.String()+" "+device)
	}
	return drives
}
