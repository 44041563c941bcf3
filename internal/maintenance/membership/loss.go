package membership

import (
	"context"
	"fmt"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
)

// Loss is what giving up some disks would cost, given those that are missing already.
type Loss struct {
	Cost      repair.OutageCost
	Uncounted error // why the files could not be counted; Cost is not valid then
}

// LossOptions control a change that gives up disks.
type LossOptions struct {
	// AcceptDataLoss proceeds even if files would be lost, or can't be counted.
	AcceptDataLoss bool
	// Review, if set, gets the loss before the decision. Its error cancels the change.
	Review func(Loss) error
}

// checkLoss fails if files depend on the disks of subject, unless the options accept that.
func (v *View) checkLoss(ctx context.Context, subject fmt.Stringer, disks []eggs.DiskID, o LossOptions) error {
	var l Loss
	if v.status.NoMajority() { // the shards would be waited for
		l.Uncounted = &Refusal{Reason: NoMajority, Detail: "some groups have no majority", Cause: eggs.Unavailable}
	} else {
		l.Cost, l.Uncounted = v.costOf(ctx, repair.Outage{Gone: disks})
	}
	if o.Review != nil {
		if err := o.Review(l); err != nil {
			return err
		}
	}
	if o.AcceptDataLoss {
		return nil
	}
	return l.refusal(subject)
}

// refusal returns nil if all files are known to survive the loss.
func (l Loss) refusal(subject fmt.Stringer) error {
	switch cost := l.Cost; {
	case l.Uncounted != nil:
		return &Refusal{Reason: FilesNotCounted, Detail: "can't tell which files would be lost", Cause: l.Uncounted}
	case cost.Lost.Files > 0:
		return refuse(LosesFiles, subject, "%s would be lost%s", FilesText(cost.Lost), examplesText(cost.Examples))
	case cost.Unreadable.Files > 0:
		return refuse(BlocksRebuild, subject, "%s can't be rebuilt while other disks are down, and are lost if "+
			"those are%s", FilesText(cost.Unreadable), examplesText(cost.Examples))
	}
	return nil
}

// costOf returns what the outage of further disks adds to that of the disks that are missing now.
func (v *View) costOf(ctx context.Context, further repair.Outage, without ...eggs.GroupID) (
	repair.OutageCost, error,
) {
	down, gone := client.MissingDisks(v.status)
	return repair.CostOf(ctx, v.client, repair.Outage{Down: down, Gone: gone}, further, without...)
}
