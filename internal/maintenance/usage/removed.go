package usage

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"eggsfs/wire"
)

// reportRemoved has the coordinator forget what the shards of some directories have removed by themselves. It takes at
// most an interval, so that usage is still reported while the coordinator has no leader.
func (u *Reporter) reportRemoved(ctx context.Context, dirs []uint64) error {
	ctx, cancel := context.WithTimeout(ctx, max(u.cfg.Interval, defaultInterval))
	defer cancel()
	var group errgroup.Group
	group.SetLimit(parallelShards)
	slices.Sort(dirs)
	for _, dir := range dirs {
		group.Go(func() error {
			for {
				reply, err := u.c.CDC(ctx, &wire.CdcRequest{
					Op: &wire.CdcRequest_ForgetRemoved{ForgetRemoved: &wire.ForgetRemoved{Dir: dir}},
				})
				if !reply.GetForgotten().GetMore() {
					return err
				}
			}
		})
	}
	return group.Wait()
}
