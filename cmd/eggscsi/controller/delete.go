package controller

import (
	"context"
	"fmt"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"eggsfs/client"
	"eggsfs/internal/errkind"
	"eggsfs/internal/maintenance/treewalk"
)

// DeleteVolume implements csi.ControllerServer.
func (c *Controller) DeleteVolume(ctx context.Context, req *csi.DeleteVolumeRequest) (
	*csi.DeleteVolumeResponse, error,
) {
	if req.VolumeId == "" {
		return nil, invalid("delete volume: the volume id is missing")
	}
	err := c.outlast(ctx, req.VolumeId, "the deletion of the volume", func(ctx context.Context) error {
		r, err := c.records.load(ctx, req.VolumeId)
		if r == nil {
			return err
		}
		if r.State != deleting {
			if err := c.checkRemovable(ctx, r); err != nil {
				return err
			}
			if err := c.records.save(ctx, r, deleting); err != nil {
				return err
			}
		}
		return c.remove(ctx, r)
	})
	if err = toStatus(err); err != nil {
		if !isTemporary(err) {
			c.setRefusal(deletionOf(req.VolumeId), nil) // it is reported now
		}
		return nil, failure("delete volume", req.VolumeId, err)
	}
	return &csi.DeleteVolumeResponse{}, nil
}

// checkRemovable finds what would make the last step fail or do harm, while the volume is still intact.
func (c *Controller) checkRemovable(ctx context.Context, r *record) error {
	root, err := c.records.root(ctx, r)
	if root == nil {
		return err
	}
	if root.Replica {
		return status.Error(codes.FailedPrecondition, "it is the replica of a mirror: run "+
			"'eggs mirror promote VOLUME' first")
	}
	snapshots, err := c.client.NamedSnapshots(ctx)
	if err != nil {
		return err
	}
	for _, s := range snapshots {
		if s.Volume == root.ID {
			return status.Errorf(codes.FailedPrecondition,
				"it has the snapshot %s: delete its VolumeSnapshots, and see 'eggs snapshot list %s/%s'",
				s.Name, c.Dir, r.id)
		}
	}
	schedules, err := c.client.SnapshotSchedules(ctx)
	if err != nil {
		return err
	}
	for _, s := range schedules {
		dir, err := c.client.Stat(ctx, s.Root)
		if err = errkind.IgnoreNotExist(err); err != nil {
			return err
		}
		if dir.Volume == root.ID {
			return status.Errorf(codes.FailedPrecondition,
				"it has a snapshot schedule: see 'eggs snapshot list %s/%s'", c.Dir, r.id)
		}
	}
	if err = c.refusal(deletionOf(r.id)); err != nil {
		return err
	}
	if err = toStatus(treewalk.CheckObjectLocks(ctx, c.client, root.ID)); status.Code(err) == codes.FailedPrecondition {
		c.setRefusal(deletionOf(r.id), err) // the search may outlast each call
	}
	return err
}

// deletionOf is the key under which the refusal to delete a volume is kept.
func deletionOf(id string) string { return id + "/delete" }

// remove deletes everything of a record in the state deleting, and then the record.
func (c *Controller) remove(ctx context.Context, r *record) error {
	if err := c.removeCloneSnapshot(ctx, r); err != nil {
		return err
	}
	root, err := c.records.root(ctx, r)
	if err != nil {
		return err
	}
	// The keys go first, so that no mount adds files.
	err = c.revokeKeys(ctx, func(k client.KeyInfo) bool {
		return root != nil && k.Volume == root.ID || r.Root != 0 && k.Volume == r.Root && k.Name == r.id
	})
	if err != nil {
		return err
	}
	if err := c.Secrets.Delete(ctx, r.id); err != nil {
		return err
	}
	if root != nil {
		if err := c.client.RemoveAll(ctx, root.ID); err != nil {
			return fmt.Errorf("remove the files: %w", err)
		}
		if err := errkind.IgnoreNotExist(c.client.RemoveVolume(ctx, c.records.dir, r.id)); err != nil {
			return err
		}
	}
	if err := c.records.remove(ctx, r); err != nil {
		return err
	}
	c.Logger.Info("deleted a volume", "volume", r.id, "claim", r.Claim)
	return nil
}
