package controller

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treesync"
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
		return c.copySnapshot(ctx, s, root, r.Capacity)
	case r.SourceVolume != "":
		s, _, err := c.snapshotOf(ctx, r.SourceVolume, cloneSnapshot(r))
		if err == nil {
			err = c.copySnapshot(ctx, s, root, r.Capacity)
		}
		if err == nil {
			err = ignoreNotExist(c.client.RemoveSnapshot(ctx, s))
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
	return ignoreNotExist(c.client.RemoveSnapshot(ctx, s))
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
	switch cause := context.Cause(ctx); {
	case status.Code(cause) == codes.OutOfRange:
		return cause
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
