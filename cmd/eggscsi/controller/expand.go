package controller

import (
	"context"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/dustin/go-humanize"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"eggsfs/cmd/eggscsi/plugin"
	"eggsfs/wire"
)

// ControllerExpandVolume implements csi.ControllerServer. It raises the quota, which mounts notice by themselves.
func (c *Controller) ControllerExpandVolume(ctx context.Context, req *csi.ControllerExpandVolumeRequest) (
	*csi.ControllerExpandVolumeResponse, error,
) {
	capacity, err := c.expand(ctx, req)
	if err != nil {
		return nil, failure("expand volume", req.VolumeId, err)
	}
	return &csi.ControllerExpandVolumeResponse{CapacityBytes: capacity}, nil
}

func (c *Controller) expand(ctx context.Context, req *csi.ControllerExpandVolumeRequest) (int64, error) {
	if req.VolumeId == "" || req.CapacityRange == nil {
		return 0, invalid("the volume id or the capacity range is missing")
	}
	capacity, err := capacityOf(req.CapacityRange)
	if err == nil && req.VolumeCapability != nil {
		_, err = plugin.ParseCapability(req.VolumeCapability)
	}
	if err != nil {
		return 0, err
	}
	ctx, unlock, err := c.lock(ctx, req.VolumeId, "an expansion of the volume")
	if err != nil {
		return 0, err
	}
	defer unlock()
	_, root, err := c.records.loadReady(ctx, req.VolumeId)
	if err != nil {
		return 0, err
	}
	if err := checkStored(capacity, root.Policies); err != nil {
		return 0, err
	}
	quota := root.Policies.GetQuota()
	switch have, limit := int64(quota.GetMaxBytes()), req.CapacityRange.LimitBytes; {
	case have == 0: // an administrator has removed the quota
		return capacity, nil
	case limit != 0 && have > limit:
		return 0, status.Errorf(codes.OutOfRange, "it has %s, and cannot shrink", humanize.IBytes(uint64(have)))
	case have >= capacity:
		return have, nil
	}
	raised := &wire.QuotaPolicy{MaxBytes: uint64(capacity), MaxFiles: quota.GetMaxFiles()}
	if err := c.client.SetPolicy(ctx, root.ID, &wire.Policies{Quota: raised}, 0); err != nil {
		return 0, err
	}
	c.Logger.Info("expanded a volume", "volume", req.VolumeId, "bytes", capacity)
	return capacity, nil
}
