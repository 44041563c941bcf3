package controller

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/errkind"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/wire"
)

// cloneSnapshot is the name of the source's snapshot from which a volume is cloned. It exists during the copy.
func cloneSnapshot(r *record) string { return "csi-clone." + r.id }

// checkSource fails with NOT_FOUND unless the source of a new volume exists.
func (c *Controller) checkSource(ctx context.Context, r *record) (err error) {
	switch {
	case r.SourceVolume != "":
		_, _, err = c.records.loadReady(ctx, r.SourceVolume)
	case r.SourceSnapshot != "":
		_, err = c.findSnapshot(ctx, r.SourceSnapshot)
	}
	return err
}

// fill copies the source, if there is one, into a new volume. The copy shares the source's blocks.
func (c *Controller) fill(ctx context.Context, r *record, root eggs.InodeID) error {
	switch {
	case r.SourceSnapshot != "":
		c.countCopy(r.SourceSnapshot, 1)
		defer c.countCopy(r.SourceSnapshot, -1)
		s, err := c.findSnapshot(ctx, r.SourceSnapshot)
		if err != nil {
			return err
		}
		return c.copyWithinLimits(ctx, s, root, r)
	case r.SourceVolume != "":
		s, _, err := c.snapshotOf(ctx, r.SourceVolume, cloneSnapshot(r))
		if err == nil {
			err = c.copyWithinLimits(ctx, s, root, r)
		}
		if err == nil {
			err = errkind.IgnoreNotExist(c.client.RemoveSnapshot(ctx, s))
		}
		return err
	}
	return nil
}

// removeCloneSnapshot removes what an interrupted clone has left on its source.
func (c *Controller) removeCloneSnapshot(ctx context.Context, r *record) error {
	if r.SourceVolume == "" || r.Root != 0 {
		return nil
	}
	s, err := c.findSnapshot(ctx, snapshotID(r.SourceVolume, cloneSnapshot(r)))
	if status.Code(err) == codes.NotFound {
		return nil
	} else if err != nil {
		return err
	}
	return errkind.IgnoreNotExist(c.client.RemoveSnapshot(ctx, s))
}

// copyWithinLimits copies a snapshot into a new volume. Limits are enforced with a delay, so the source may exceed its
// own. Each limit of the new volume that is at least the source's therefore applies only after the copy.
func (c *Controller) copyWithinLimits(ctx context.Context, s client.NamedSnapshot, root eggs.InodeID, r *record) error {
	wanted, err := r.settings()
	if err != nil {
		return err
	}
	source, err := c.client.InSnapshot(s).Stat(ctx, s.Root)
	if err != nil {
		return copyError(s, err)
	}
	final := &wire.Policies{Quota: wanted.policies.Quota, Stored: wanted.policies.Stored}
	during := &wire.Policies{Quota: &wire.QuotaPolicy{
		MaxBytes: limitOfCopy(final.Quota.MaxBytes, source.Policies.GetQuota().GetMaxBytes()),
		MaxFiles: limitOfCopy(final.Quota.MaxFiles, source.Policies.GetQuota().GetMaxFiles()),
	}}
	if final.Stored != nil {
		limit := limitOfCopy(final.Stored.MaxBytes, source.Policies.GetStored().GetMaxBytes())
		during.Stored = &wire.StoredPolicy{MaxBytes: limit}
	}
	if err := c.client.SetPolicy(ctx, root, during, 0); err != nil {
		return err
	}
	if err := c.copySnapshot(ctx, s, root, int64(during.Quota.MaxBytes)); err != nil {
		return err
	}
	return c.client.SetPolicy(ctx, root, final, 0)
}

// limitOfCopy returns the limit during a copy, given those of the new volume and of its source. 0 is no limit.
func limitOfCopy(own, source uint64) uint64 {
	if source != 0 && own >= source {
		return maxCapacity
	}
	return own
}

// copySnapshot makes a volume equal to a snapshot. It keeps what an interrupted copy has written.
func (c *Controller) copySnapshot(ctx context.Context, s client.NamedSnapshot, root eggs.InodeID, capacity int64,
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	changes, err := treesync.Diff(ctx, treesync.Tree{View: c.client, Root: root},
		treesync.Tree{View: c.client.InSnapshot(s), Root: s.Root}, treesync.DiffOptions{})
	if err == nil {
		defer changes.Close()
		err = treesync.Apply(ctx, changes, treesync.Destination{Client: c.client, Dir: root}, treesync.ApplyOptions{
			Source: c.client, Content: treesync.SharedSpans{Client: c.client}, FlattenVolumes: true, Clone: true,
			Planned: func(_, bytes int64) { // the quota alone lags by seconds
				if bytes > capacity {
					cancel(status.Errorf(codes.OutOfRange, "the source holds %d bytes, more than the capacity of %d",
						bytes, capacity))
				}
			},
		})
	}
	if cause := context.Cause(ctx); status.Code(cause) == codes.OutOfRange {
		return cause
	}
	return copyError(s, err)
}

// copyError explains the error of a copy, which may be nil.
func copyError(s client.NamedSnapshot, err error) error {
	switch {
	case errors.Is(err, client.ErrSnapshotRemoved):
		return status.Errorf(codes.NotFound, "the snapshot %s was removed during the copy", s.Name)
	case err != nil:
		return fmt.Errorf("copy the source: %w", err)
	}
	return nil
}

// countCopy changes the number of running copies of a snapshot, and returns it.
func (c *Controller) countCopy(snapshot string, change int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.copies[snapshot] + change
	if c.copies[snapshot] = n; n == 0 {
		delete(c.copies, snapshot)
	}
	return n
}
