package node

import (
	"context"
	"fmt"
	"os"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"eggsfs/cmd/eggscsi/mounts"
)

// NodeGetVolumeStats implements csi.NodeServer. It takes no lock, so an outage delays no other call.
func (s *Service) NodeGetVolumeStats(ctx context.Context, req *csi.NodeGetVolumeStatsRequest) (
	*csi.NodeGetVolumeStatsResponse, error,
) {
	stat, err := s.statfs(ctx, req)
	if err != nil {
		return nil, failure("get the usage of volume", req.VolumeId, err)
	}
	bytes := func(blocks uint64) int64 { return int64(blocks) * int64(stat.Frsize) }
	return &csi.NodeGetVolumeStatsResponse{Usage: []*csi.VolumeUsage{
		{
			Unit:  csi.VolumeUsage_BYTES,
			Total: bytes(stat.Blocks), Used: bytes(stat.Blocks - stat.Bfree), Available: bytes(stat.Bavail),
		},
		{
			Unit:  csi.VolumeUsage_INODES,
			Total: int64(stat.Files), Used: int64(stat.Files - stat.Ffree), Available: int64(stat.Ffree),
		},
	}}, nil
}

func (s *Service) statfs(ctx context.Context, req *csi.NodeGetVolumeStatsRequest) (*unix.Statfs_t, error) {
	if req.VolumeId == "" || req.VolumePath == "" {
		return nil, invalid("the volume id or the path is missing")
	}
	path, err := mounts.Resolve(req.VolumePath)
	if err != nil {
		return nil, err
	}
	table, err := mounts.Read()
	if err != nil {
		return nil, err
	}
	m := table.Top(path)
	if !mounts.IsEggsFS(m) {
		return nil, status.Errorf(codes.NotFound, "it is not mounted at %s", path)
	}
	// statfs(2) cannot be interrupted, so calls for one daemon share a thread.
	result := s.stats.DoChan(fmt.Sprint(m.Major, ":", m.Minor), func() (any, error) {
		var stat unix.Statfs_t
		if err := unix.Statfs(path, &stat); err != nil {
			return nil, &os.PathError{Op: "statfs", Path: path, Err: err}
		}
		return &stat, nil
	})
	select {
	case r := <-result:
		stat, _ := r.Val.(*unix.Statfs_t)
		return stat, r.Err
	case <-ctx.Done():
		return nil, status.Error(codes.Unavailable, "the mount does not respond: is the cluster reachable?")
	}
}
