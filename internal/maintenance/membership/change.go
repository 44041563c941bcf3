package membership

import (
	"context"
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/wire"
)

// The bits of PutNode.mask and PutDisk.mask that an operator sets.
const (
	MaskDraining = 1
	MaskLost     = 4

	MaskNoWrite      = 1
	MaskDiskDraining = 2
	MaskRetired      = 4
)

// metaRole is the bit in the roles of a node that may hold replicas.
const metaRole = 1

// CheckCoordinator fails if the coordinator has no leader: a change would wait for one.
func (v *View) CheckCoordinator() error {
	if !v.Stale {
		return nil
	}
	return &Refusal{
		Reason: NoCoordinator, Cause: eggs.Unavailable,
		Detail: "the coordinator has no leader, so nothing can be recorded" + OutageText(v.status),
	}
}

// DrainNode starts the drain of a node. Unless acceptRisk is set, it refuses one that would put files at risk.
func (v *View) DrainNode(ctx context.Context, f *wire.NodeFact, acceptRisk bool) error {
	if err := v.checkVotersFit(f); err != nil {
		return err
	}
	if !acceptRisk && !f.Draining {
		if risk := v.DrainRisk(ctx, v.DisksOf(f.Id)); risk != "" {
			return refuse(PutsFilesAtRisk, eggs.NodeID(f.Id), "%s", risk)
		}
	}
	return v.putNode(ctx, &wire.NodeFact{Id: f.Id, Draining: true}, MaskDraining)
}

// UndrainNode cancels the drain of a node.
func (v *View) UndrainNode(ctx context.Context, f *wire.NodeFact) error {
	return v.putNode(ctx, &wire.NodeFact{Id: f.Id}, MaskDraining)
}

// checkVotersFit fails if the other nodes are too few for the voters of each group.
func (v *View) checkVotersFit(f *wire.NodeFact) error {
	others, voters := 0, 0
	for _, n := range v.Facts.Nodes {
		if n.Id != f.Id && n.Roles&metaRole != 0 && !n.Draining && !n.Lost && !n.Removed {
			others++
		}
	}
	for _, g := range v.Facts.Groups {
		voters = max(voters, len(g.Voters)-len(g.Leaving))
	}
	voters = min(voters, int(v.Facts.Replicas))
	if holds, _ := v.Replicas(f.Id); holds > 0 && others < voters {
		return refuse(TooFewNodes, eggs.NodeID(f.Id),
			"each group has %d voters and only %d other nodes could hold them", voters, others)
	}
	return nil
}

// RemoveNode retires the disks of a node and removes it, unless a group or a file needs it.
func (v *View) RemoveNode(ctx context.Context, f *wire.NodeFact) error {
	if err := v.CheckCoordinator(); err != nil {
		return err
	}
	if holds, _ := v.Replicas(f.Id); holds > 0 {
		return refuse(HoldsReplicas, eggs.NodeID(f.Id), "it holds %d replicas", holds)
	}
	for _, d := range v.disksInUse(f.Id) {
		if err := v.checkEmpty(ctx, d); err != nil {
			return err
		}
	}
	if err := v.checkRetiredDisks(ctx, f); err != nil {
		return err
	}
	for _, d := range v.DisksOf(f.Id) {
		if err := v.retire(ctx, uint64(d), "its node was removed"); err != nil {
			return err
		}
	}
	return v.record(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_RemoveNode{RemoveNode: &wire.RemoveNode{Id: f.Id}}})
}

// checkEmpty fails if a file has blocks on a disk, other than garbage that the disk keeps.
func (v *View) checkEmpty(ctx context.Context, disk eggs.DiskID) error {
	files, err := filesOnDisk(ctx, v.client, uint64(disk), enoughFiles)
	if err != nil || files == 0 {
		return err
	}
	if now, err := Read(ctx, v.client); err == nil && now.HasOnlyGarbage(ctx, disk) {
		return nil
	}
	some := fmt.Sprint(files)
	if files >= enoughFiles {
		some += " or more"
	}
	return refuse(HoldsBlocks, disk, "this disk holds blocks of %s files", some)
}

// checkRetiredDisks fails if a node is down, is not declared lost, and files depend on its retired disks.
func (v *View) checkRetiredDisks(ctx context.Context, f *wire.NodeFact) error {
	disks := v.retiredDisksOf(f.Id)
	if len(disks) == 0 || f.Lost || v.responding[f.Id] != nil {
		return nil
	}
	cost, err := v.costOf(ctx, repair.Outage{Gone: disks})
	if err != nil || cost.Lost.Files == 0 {
		return err
	}
	return refuse(NeedsRetiredDisks, eggs.NodeID(f.Id), "%s would be lost with its retired disks%s",
		FilesText(cost.Lost), examplesText(cost.Examples))
}

// DeclareNodeLost records that a node and its data are permanently lost. No option overrides the refusal for a node
// that responds, or for one without which a group has no majority.
func (v *View) DeclareNodeLost(ctx context.Context, f *wire.NodeFact, o LossOptions) error {
	id := eggs.NodeID(f.Id)
	if v.responding[f.Id] != nil {
		return refuse(StillResponds, id, "it answers")
	}
	if err := v.checkRepairable(f.Id); err != nil {
		return err
	}
	if err := v.CheckCoordinator(); err != nil {
		return err
	}
	if !f.Lost {
		if err := v.checkLoss(ctx, id, append(v.DisksOf(f.Id), v.retiredDisksOf(f.Id)...), o); err != nil {
			return err
		}
	}
	return v.putNode(ctx, &wire.NodeFact{Id: f.Id, Lost: true}, MaskLost)
}

// checkRepairable fails if a group has no majority without a node, and so could not replace it.
func (v *View) checkRepairable(node uint64) error {
	for _, g := range v.Facts.Groups {
		if !slices.Contains(g.Voters, node) {
			continue
		}
		up := 0
		for _, voter := range g.Voters {
			if voter != node && v.responding[voter] != nil {
				up++
			}
		}
		if up <= len(g.Voters)/2 {
			return refuse(LosesMajority, eggs.NodeID(node), "group %s would have %d of %d voters left, no majority, "+
				"and could never be repaired", eggs.GroupID(g.Group), up, len(g.Voters))
		}
	}
	return nil
}

// DrainDisk starts or cancels the drain of a disk.
func (v *View) DrainDisk(ctx context.Context, f *wire.DiskFact, on bool) error {
	return v.putDisk(ctx, &wire.DiskFact{Id: f.Id, Draining: on}, MaskDiskDraining)
}

// SetNoWrite closes a disk for new blocks, or opens it again.
func (v *View) SetNoWrite(ctx context.Context, f *wire.DiskFact, on bool) error {
	return v.putDisk(ctx, &wire.DiskFact{Id: f.Id, NoWrite: on}, MaskNoWrite)
}

// RetireDisk retires a disk permanently, unless a file needs it.
func (v *View) RetireDisk(ctx context.Context, f *wire.DiskFact) error {
	if !f.Retired {
		if err := v.checkEmpty(ctx, eggs.DiskID(f.Id)); err != nil {
			return err
		}
	}
	return v.retire(ctx, f.Id, "asked for, empty")
}

// RetireLostDisk retires a disk whose data is lost, so that its blocks are rebuilt from parity.
func (v *View) RetireLostDisk(ctx context.Context, f *wire.DiskFact, o LossOptions) error {
	if id := eggs.DiskID(f.Id); !f.Retired {
		if err := v.checkLoss(ctx, id, []eggs.DiskID{id}, o); err != nil {
			return err
		}
	}
	return v.retire(ctx, f.Id, "asked for, declared lost")
}

func (v *View) retire(ctx context.Context, disk uint64, why string) error {
	return v.putDisk(ctx, &wire.DiskFact{Id: disk, Retired: true, Why: why}, MaskRetired)
}

func (v *View) putNode(ctx context.Context, n *wire.NodeFact, mask uint32) error {
	return v.record(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_PutNode{PutNode: &wire.PutNode{Node: n, Mask: mask}}})
}

func (v *View) putDisk(ctx context.Context, d *wire.DiskFact, mask uint32) error {
	return v.record(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_PutDisk{PutDisk: &wire.PutDisk{Disk: d, Mask: mask}}})
}

// record sends a change to the coordinator, if that has a leader.
func (v *View) record(ctx context.Context, req *wire.CdcRequest) error {
	if err := v.CheckCoordinator(); err != nil {
		return err
	}
	_, err := v.client.CDC(ctx, req)
	return err
}
