package controller

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"eggsfs/client"
	"eggsfs/internal/errkind"
)

// snapshotPrefix keeps the driver's snapshots apart from those of schedules, mirrors and administrators.
const snapshotPrefix = "csi-"

// snapshotID is the handle of a VolumeSnapshotContent. It can name any snapshot of a volume's root.
func snapshotID(volume, name string) string { return volume + "/" + name }

// CreateSnapshot implements csi.ControllerServer.
func (c *Controller) CreateSnapshot(ctx context.Context, req *csi.CreateSnapshotRequest) (
	*csi.CreateSnapshotResponse, error,
) {
	s, err := c.createSnapshot(ctx, req)
	if err != nil {
		return nil, failure("create snapshot", req.Name, err)
	}
	return &csi.CreateSnapshotResponse{Snapshot: &csi.Snapshot{
		SnapshotId: snapshotID(req.SourceVolumeId, s.Name), SourceVolumeId: req.SourceVolumeId,
		CreationTime: timestamppb.New(time.Unix(0, int64(s.Time))), ReadyToUse: true,
	}}, nil
}

func (c *Controller) createSnapshot(ctx context.Context, req *csi.CreateSnapshotRequest) (
	s client.NamedSnapshot, err error,
) {
	if req.Name == "" || req.SourceVolumeId == "" {
		return s, invalid("the name or the source volume is missing")
	}
	if names := slices.Sorted(maps.Keys(ownParameters(req.Parameters))); len(names) > 0 {
		return s, invalid("the parameter %q is not supported: a VolumeSnapshotClass has none", names[0])
	}
	name := snapshotPrefix + idOf(req.Name)
	unlock, err := c.lockLocally(ctx, snapshotID("", name), "the creation of the snapshot")
	if err != nil {
		return s, err
	}
	defer unlock()
	_, root, err := c.records.loadReady(ctx, req.SourceVolumeId)
	if err != nil {
		return s, err
	}
	all, err := c.client.NamedSnapshots(ctx)
	if err != nil {
		return s, err
	}
	for _, other := range all {
		if other.Name == name && other.Key == "" && other.Root != root.ID {
			return s, status.Error(codes.AlreadyExists, "another volume has a snapshot of this name")
		}
	}
	s, created, err := c.snapshotOf(ctx, req.SourceVolumeId, name)
	if created {
		c.Logger.Info("created a snapshot", "volume", req.SourceVolumeId, "snapshot", name)
	}
	return s, err
}

// snapshotOf returns a volume's snapshot, and creates it if necessary. The volume's lock orders that with DeleteVolume.
func (c *Controller) snapshotOf(ctx context.Context, volume, name string) (
	s client.NamedSnapshot, created bool, err error,
) {
	ctx, unlock, err := c.lock(ctx, volume, "the creation of a snapshot of the volume")
	if err != nil {
		return s, false, err
	}
	defer unlock()
	_, root, err := c.records.loadReady(ctx, volume)
	if err != nil {
		return s, false, err
	}
	s, err = c.snapshotNamed(ctx, root, name)
	switch {
	case status.Code(err) == codes.NotFound:
		s, err = c.client.MakeSnapshot(ctx, root.ID, name, client.SnapshotOptions{})
		return s, err == nil, err
	case err == nil && s.Key != "": // that key could remove it
		err = status.Errorf(codes.AlreadyExists, "the key %s has a snapshot %s of the volume", s.Key, name)
	}
	return s, false, err
}

// findSnapshot returns the snapshot with an id, or NOT_FOUND.
func (c *Controller) findSnapshot(ctx context.Context, id string) (client.NamedSnapshot, error) {
	volume, name, _ := strings.Cut(id, "/")
	_, root, err := c.records.loadReady(ctx, volume)
	if err != nil {
		return client.NamedSnapshot{}, err
	}
	return c.snapshotNamed(ctx, root, name)
}

func (c *Controller) snapshotNamed(ctx context.Context, root *client.Attr, name string) (client.NamedSnapshot, error) {
	all, err := c.client.NamedSnapshots(ctx, root.ID)
	if err != nil {
		return client.NamedSnapshot{}, err
	}
	if i := slices.IndexFunc(all, func(s client.NamedSnapshot) bool { return s.Name == name }); i >= 0 {
		return all[i], nil
	}
	return client.NamedSnapshot{}, status.Errorf(codes.NotFound, "the source volume has no snapshot %q", name)
}

// DeleteSnapshot implements csi.ControllerServer.
func (c *Controller) DeleteSnapshot(ctx context.Context, req *csi.DeleteSnapshotRequest) (
	*csi.DeleteSnapshotResponse, error,
) {
	if err := c.deleteSnapshot(ctx, req.SnapshotId); err != nil {
		return nil, failure("delete snapshot", req.SnapshotId, err)
	}
	return &csi.DeleteSnapshotResponse{}, nil
}

func (c *Controller) deleteSnapshot(ctx context.Context, id string) error {
	if id == "" {
		return invalid("the snapshot id is missing")
	}
	if err := c.Ready(ctx); err != nil {
		return err
	}
	if c.countCopy(id, 0) > 0 {
		return status.Error(codes.FailedPrecondition, "a volume is being restored from it")
	}
	s, err := c.findSnapshot(ctx, id)
	if status.Code(err) == codes.NotFound {
		return nil
	} else if err != nil {
		return err
	}
	if err := errkind.IgnoreNotExist(c.client.RemoveSnapshot(ctx, s)); err != nil {
		return err
	}
	c.Logger.Info("deleted a snapshot", "snapshot", id)
	return nil
}
