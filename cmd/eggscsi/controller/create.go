package controller

import (
	"context"
	"errors"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"eggsfs/client"
	"eggsfs/cmd/eggscsi/plugin"
	"eggsfs/eggs"
	"eggsfs/internal/model/policytags"
)

// CreateVolume implements csi.ControllerServer.
func (c *Controller) CreateVolume(ctx context.Context, req *csi.CreateVolumeRequest) (
	*csi.CreateVolumeResponse, error,
) {
	wanted, err := parseRequest(req)
	if err != nil {
		return nil, failure("create volume", req.Name, err)
	}
	id := idOf(req.Name)
	var r *record
	err = c.outlast(ctx, id, "the creation of the volume", func(ctx context.Context) (err error) {
		r, err = c.create(ctx, id, wanted, req.CapacityRange)
		return err
	})
	if err = toStatus(err); err != nil {
		if !isTemporary(err) {
			c.setRefusal(id, nil) // it is reported now
		}
		return nil, failure("create volume", req.Name, err)
	}
	return &csi.CreateVolumeResponse{Volume: &csi.Volume{
		VolumeId: id, CapacityBytes: r.Capacity, ContentSource: req.VolumeContentSource,
		VolumeContext: map[string]string{plugin.VolumeAttribute: r.Root.String()},
	}}, nil
}

// create returns a record in the state ready. The caller holds its lock.
func (c *Controller) create(ctx context.Context, id string, wanted request, capacity *csi.CapacityRange) (
	*record, error,
) {
	r, err := c.records.load(ctx, id)
	if err != nil {
		return nil, err
	}
	if r != nil && r.State == deleting {
		if err := c.remove(ctx, r); err != nil {
			return nil, status.Errorf(codes.Unavailable, "an earlier volume of this name is not deleted yet: %s",
				status.Convert(toStatus(err)).Message())
		}
		r = nil
	}
	if r == nil {
		if r, err = c.begin(ctx, id, wanted); err != nil {
			return nil, err
		}
	}
	if err := r.checkSame(wanted, capacity); err != nil {
		return nil, err
	}
	if r.State == ready {
		r, _, err = c.records.loadReady(ctx, id)
		return r, err
	}
	return r, c.build(ctx, r)
}

// begin writes the record of a new volume.
func (c *Controller) begin(ctx context.Context, id string, wanted request) (*record, error) {
	if err := c.refusal(id); err != nil {
		return nil, err
	}
	s, err := wanted.settings()
	if err != nil {
		return nil, err
	}
	if err := policytags.CheckDisks(s.policies.Span, c.client.Routes().GetDisks()); err != nil {
		return nil, invalid("%v", err)
	}
	if _, err := c.client.Lookup(ctx, c.records.dir, id); err == nil {
		return nil, status.Errorf(codes.AlreadyExists, "%s/%s exists, and the driver has not created it", c.Dir, id)
	} else if !errors.Is(err, eggs.NotExist) {
		return nil, err
	}
	r := &record{id: id, request: wanted}
	if err := c.checkSource(ctx, r); err != nil {
		return nil, err
	}
	return r, c.records.save(ctx, r, creating)
}

// build takes a record from creating to ready. After a permanent error it removes everything.
func (c *Controller) build(ctx context.Context, r *record) error {
	root, err := c.assemble(ctx, r)
	if err == nil {
		r.Root = root
		if err := c.records.save(ctx, r, ready); err != nil {
			return status.Errorf(codes.Unavailable, "record the volume: %v", err)
		}
		c.Logger.Info("created a volume", "volume", r.id, "claim", r.Claim, "bytes", r.Capacity)
		return nil
	}
	if err = toStatus(err); isTemporary(err) {
		return err
	}
	c.setRefusal(r.id, err)
	undo := c.records.save(ctx, r, deleting)
	if undo == nil {
		undo = c.remove(ctx, r)
	}
	if undo != nil {
		return status.Errorf(codes.Unavailable, "%s; what was created is not removed yet: %s",
			status.Convert(err).Message(), status.Convert(toStatus(undo)).Message())
	}
	return err
}

// assemble creates what is missing of a volume, its key and its content. The slow step is last.
func (c *Controller) assemble(ctx context.Context, r *record) (eggs.InodeID, error) {
	s, err := r.settings()
	if err != nil {
		return 0, err
	}
	root, err := c.records.root(ctx, r)
	if err != nil {
		return 0, err
	}
	if root == nil {
		made, err := c.client.MakeVolume(ctx, c.records.dir, r.id, s.root, s.policies)
		if err != nil {
			return 0, err
		}
		root = &made
	}
	if err := c.provideKey(ctx, r.id, root.ID); err != nil {
		return 0, err
	}
	if err := c.fill(ctx, r, root.ID); err != nil {
		return 0, err
	}
	if (r.SourceVolume != "" || r.SourceSnapshot != "") && s.given != (client.SetAttr{}) {
		_, err = c.client.SetAttr(ctx, root.ID, s.given) // the copy has set those of the source
	}
	return root.ID, err
}

// setRefusal keeps the reason why a creation was undone until a call has returned it. Without that, a copy that fails
// after its call's deadline would start again for ever, and nobody would see why.
func (c *Controller) setRefusal(id string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.refusals[id] = err; err == nil {
		delete(c.refusals, id)
	}
}

func (c *Controller) refusal(id string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.refusals[id]
}

// ValidateVolumeCapabilities implements csi.ControllerServer.
func (c *Controller) ValidateVolumeCapabilities(ctx context.Context, req *csi.ValidateVolumeCapabilitiesRequest) (
	*csi.ValidateVolumeCapabilitiesResponse, error,
) {
	err := c.Ready(ctx)
	if req.VolumeId == "" || len(req.VolumeCapabilities) == 0 {
		err = invalid("the volume id or the capabilities are missing")
	}
	if err == nil {
		_, _, err = c.records.loadReady(ctx, req.VolumeId)
	}
	if err != nil {
		return nil, failure("validate volume", req.VolumeId, err)
	}
	if err := checkCapabilities(req.VolumeCapabilities); err != nil {
		return &csi.ValidateVolumeCapabilitiesResponse{Message: status.Convert(err).Message()}, nil
	}
	return &csi.ValidateVolumeCapabilitiesResponse{
		Confirmed: &csi.ValidateVolumeCapabilitiesResponse_Confirmed{VolumeCapabilities: req.VolumeCapabilities},
	}, nil
}
