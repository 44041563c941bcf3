package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"eggsfs/cmd/eggscsi/mounts"
	"eggsfs/cmd/eggscsi/plugin"
)

// NodePublishVolume implements csi.NodeServer.
func (s *Service) NodePublishVolume(ctx context.Context, req *csi.NodePublishVolumeRequest) (
	*csi.NodePublishVolumeResponse, error,
) {
	target, err := resolve(req.VolumeId, "target path", req.TargetPath)
	if err == nil {
		err = s.publish(ctx, req, target)
		if err != nil && status.Code(err) != codes.Aborted && mayBeMounted(target) { // rule 5
			err = errors.New(status.Convert(err).Message())
		}
	}
	if err != nil {
		return nil, failure("publish volume", req.VolumeId, err)
	}
	return &csi.NodePublishVolumeResponse{}, nil
}

func mayBeMounted(path string) bool {
	table, err := mounts.Read()
	return err != nil || table.Top(path) != nil
}

func (s *Service) publish(ctx context.Context, req *csi.NodePublishVolumeRequest, target string) error {
	mount, err := plugin.ParseCapability(req.VolumeCapability)
	if err != nil {
		return err
	}
	staging, err := resolve(req.VolumeId, "staging path", req.StagingTargetPath)
	if err != nil {
		return err
	}
	start, err := s.daemonFor(req, staging, mount)
	if err != nil {
		return err
	}
	unlock, err := s.locks.Lock(ctx, req.VolumeId, "the publication of the volume")
	if err != nil {
		return err
	}
	defer unlock()
	if err := s.startDaemon(ctx, start); err != nil {
		return err
	}
	table, err := mounts.Read()
	if err != nil {
		return err
	}
	readOnly := mount.ReadOnly || req.Readonly
	source, present := table.Top(staging), table.Top(target)
	switch {
	case !mounts.IsEggsFS(source):
		return fmt.Errorf("the mount daemon is running, but %s is not mounted: it was unmounted by hand, or the "+
			"kubelet's directory lacks Bidirectional mount propagation", staging)
	case mounts.SameDevice(source, present):
		return errors.Join(checkReadOnly(present, readOnly), s.detachDeadSubPaths(req.VolumeId, table, present))
	case present != nil && !mounts.IsEggsFS(present):
		return fmt.Errorf("%s has a mount of type %s", target, present.FSType)
	case present == nil:
		err = prepareTarget(table, source, target, mount.Exclusive)
	default:
		err = mounts.IsolateContainers(present, readOnly)
	}
	if err != nil {
		return err
	}
	if err := mounts.Bind(source, target, readOnly); err != nil {
		return err
	}
	s.Logger.Info("published a volume", "volume", req.VolumeId, "target", target, "recovered", present != nil)
	return nil
}

// checkReadOnly fails if a target is writable and should not be. A running container cannot get that restriction.
func checkReadOnly(present *mountinfo.Info, wanted bool) error {
	if wanted && !mounts.IsReadOnly(present) {
		return fmt.Errorf("%s is mounted without the option ro: replace the pod", present.Mountpoint)
	}
	return nil
}

// prepareTarget creates the directory for a pod's first mount.
func prepareTarget(table mounts.Table, source *mountinfo.Info, target string, exclusive bool) error {
	for _, m := range table {
		if exclusive && mounts.SameDevice(m, source) && m.Mountpoint != source.Mountpoint {
			return status.Errorf(codes.FailedPrecondition, "it is for a single pod, and is mounted at %s", m.Mountpoint)
		}
	}
	if err := os.Mkdir(target, 0o750); !errors.Is(err, fs.ErrExist) {
		return err
	}
	// A mount would hide these files, and their writer believes that they are in the volume.
	if entries, err := os.ReadDir(target); err != nil {
		return err
	} else if len(entries) > 0 {
		return fmt.Errorf("%s has files on the local disk, such as %q: move them away", target, entries[0].Name())
	}
	return nil
}

// NodeUnpublishVolume implements csi.NodeServer.
func (s *Service) NodeUnpublishVolume(ctx context.Context, req *csi.NodeUnpublishVolumeRequest) (
	*csi.NodeUnpublishVolumeResponse, error,
) {
	if err := s.unpublish(ctx, req); err != nil {
		return nil, failure("unpublish volume", req.VolumeId, err)
	}
	return &csi.NodeUnpublishVolumeResponse{}, nil
}

func (s *Service) unpublish(ctx context.Context, req *csi.NodeUnpublishVolumeRequest) error {
	target, err := resolve(req.VolumeId, "target path", req.TargetPath)
	if err != nil {
		return err
	}
	unlock, err := s.locks.Lock(ctx, req.VolumeId, "the unpublication of the volume")
	if err != nil {
		return err
	}
	defer unlock()
	if err := mounts.Detach(target); err != nil {
		return err
	}
	if err := unix.Rmdir(target); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return &os.PathError{Op: "rmdir", Path: target, Err: err}
	}
	s.Logger.Info("unpublished a volume", "volume", req.VolumeId, "target", target)
	return nil
}
