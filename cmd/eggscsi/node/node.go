// Package node is the CSI node service. The mount table and the mounter say what exists. Its only state is a file for
// each daemon, with the id of its cluster.
//
// The mounter runs one daemon for each volume, at the staging path. Each pod gets a bind mount of that at its target
// path. The kubelet repeats NodePublishVolume about once a minute, which replaces a daemon that has crashed, or
// whose cluster was restored from a backup.
//
// These rules keep a pod from writing to the local disk, and from disturbing other pods:
//
//  1. A dead target is covered by a new mount, and never unmounted first. A container that started in between would
//     get the empty directory.
//  2. A target is never unmounted by force, which would abort the connection for all pods.
//  3. No staging or target path is removed recursively.
//  4. Health is judged by the mount table and the mounter. stat(2) would wait through an outage of the cluster.
//  5. While the target is mounted, NodePublishVolume fails only with UNAVAILABLE or ABORTED. After any other code some
//     kubelets remove the directory.
package node

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sync/singleflight"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"eggsfs/cmd/eggscsi/mounter"
	"eggsfs/cmd/eggscsi/mounts"
	"eggsfs/cmd/eggscsi/plugin"
)

// Config configures a Service.
type Config struct {
	NodeID     string
	Cluster    string // ADDR[,ADDR…]
	Program    string // the eggsfuse that the mounter runs; see InstallProgram
	ClusterDir string // records the cluster of each daemon
	Mounter    *mounter.Client
	Logger     *slog.Logger
}

// Service implements csi.NodeServer.
type Service struct {
	csi.UnimplementedNodeServer
	Config

	locks plugin.Locks       // by volume id
	stats singleflight.Group // by device
	keys  sync.Map           // by staging path: the *auth.Key of the last publication, since NodeUnstageVolume has none
}

// Ready fails while the mounter does not respond.
func (s *Service) Ready(ctx context.Context) error {
	if err := s.Mounter.Ping(ctx); err != nil {
		return status.Error(codes.FailedPrecondition, status.Convert(err).Message())
	}
	return nil
}

// NodeGetInfo implements csi.NodeServer.
func (s *Service) NodeGetInfo(context.Context, *csi.NodeGetInfoRequest) (*csi.NodeGetInfoResponse, error) {
	return &csi.NodeGetInfoResponse{NodeId: s.NodeID}, nil
}

// NodeGetCapabilities implements csi.NodeServer.
func (s *Service) NodeGetCapabilities(context.Context, *csi.NodeGetCapabilitiesRequest) (
	*csi.NodeGetCapabilitiesResponse, error,
) {
	reply := &csi.NodeGetCapabilitiesResponse{}
	for _, rpc := range []csi.NodeServiceCapability_RPC_Type{
		csi.NodeServiceCapability_RPC_STAGE_UNSTAGE_VOLUME,
		csi.NodeServiceCapability_RPC_GET_VOLUME_STATS,
		csi.NodeServiceCapability_RPC_SINGLE_NODE_MULTI_WRITER,
	} {
		reply.Capabilities = append(reply.Capabilities, &csi.NodeServiceCapability{
			Type: &csi.NodeServiceCapability_Rpc{Rpc: &csi.NodeServiceCapability_RPC{Type: rpc}},
		})
	}
	return reply, nil
}

// NodeStageVolume implements csi.NodeServer. It only validates: the key arrives with NodePublishVolume, which is also
// the call that the kubelet repeats.
func (s *Service) NodeStageVolume(_ context.Context, req *csi.NodeStageVolumeRequest) (
	*csi.NodeStageVolumeResponse, error,
) {
	_, err := resolve(req.VolumeId, "staging path", req.StagingTargetPath)
	if err == nil {
		_, err = plugin.ParseCapability(req.VolumeCapability)
	}
	if err == nil {
		_, err = parseAttributes(req.VolumeContext)
	}
	if err != nil {
		return nil, failure("stage volume", req.VolumeId, err)
	}
	return &csi.NodeStageVolumeResponse{}, nil
}

// NodeUnstageVolume implements csi.NodeServer.
func (s *Service) NodeUnstageVolume(ctx context.Context, req *csi.NodeUnstageVolumeRequest) (
	*csi.NodeUnstageVolumeResponse, error,
) {
	if err := s.unstage(ctx, req); err != nil {
		return nil, failure("unstage volume", req.VolumeId, err)
	}
	return &csi.NodeUnstageVolumeResponse{}, nil
}

func (s *Service) unstage(ctx context.Context, req *csi.NodeUnstageVolumeRequest) error {
	staging, err := resolve(req.VolumeId, "staging path", req.StagingTargetPath)
	if err != nil {
		return err
	}
	unlock, err := s.locks.Lock(ctx, req.VolumeId, "the unstaging of the volume")
	if err != nil {
		return err
	}
	defer unlock()
	return s.stopDaemon(ctx, req.VolumeId, staging)
}

// resolve checks the volume id and a path of a request, and returns the path as the mount table has it.
func resolve(volume, what, path string) (string, error) {
	switch {
	case volume == "":
		return "", invalid("the volume id is missing")
	case !filepath.IsAbs(path):
		return "", invalid("the %s %q is not an absolute path", what, path)
	}
	return mounts.Resolve(path)
}

func invalid(format string, a ...any) error {
	return status.Errorf(codes.InvalidArgument, format, a...)
}

// failure is the error that a call returns. An error of the operating system becomes UNAVAILABLE.
func failure(op, volume string, err error) error {
	if _, ok := status.FromError(err); !ok {
		err = status.Error(codes.Unavailable, err.Error())
	}
	return plugin.Failure(op, volume, err)
}
