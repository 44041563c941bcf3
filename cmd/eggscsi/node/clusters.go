package node

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"eggsfs/cmd/eggscsi/mounter"
	"eggsfs/cmd/eggscsi/mounts"
	"eggsfs/cmd/eggscsi/seeds"
	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
)

// startDaemon returns when a daemon of the cluster that is at the addresses now serves the staging path. The mounter
// and the daemon may be of earlier releases, so this service records each daemon's cluster, in a file.
func (s *Service) startDaemon(ctx context.Context, start mounter.Start) error {
	key, err := auth.ParseKey([]byte(start.Key))
	if err != nil {
		return err
	}
	s.keys.Store(start.Path, key)
	known, err := s.checkDaemon(ctx, start.Volume, start.Path, key)
	if err != nil {
		return err
	}
	if err := s.Mounter.Start(ctx, start); err != nil || known {
		return err
	}
	return s.recordCluster(start.Path, s.seeds(key).Cluster(ctx))
}

// stopDaemon ends a daemon once it has saved its changes, or at once if its cluster was replaced.
func (s *Service) stopDaemon(ctx context.Context, volume, staging string) error {
	if key, ok := s.keys.Load(staging); ok {
		if _, err := s.checkDaemon(ctx, volume, staging, key.(*auth.Key)); err != nil {
			return err
		}
	}
	if err := s.Mounter.Stop(ctx, mounter.Stop{Path: staging}); err != nil {
		return err
	}
	s.keys.Delete(staging)
	return s.forgetCluster(staging)
}

func (s *Service) seeds(key *auth.Key) seeds.Seeds {
	return seeds.Seeds{Addrs: strings.Split(s.Cluster, ","), Key: key}
}

// checkDaemon ends the daemon at a staging path if its cluster was replaced. It reports whether one remains whose
// cluster is recorded.
func (s *Service) checkDaemon(ctx context.Context, volume, staging string, key *auth.Key) (known bool, err error) {
	cluster, err := s.recordedCluster(staging)
	if err != nil {
		return false, err
	}
	if cluster == 0 {
		return false, s.forgetCluster(staging)
	}
	replaced := s.seeds(key).Check(ctx, cluster)
	if !errors.Is(replaced, eggs.WrongCluster) { // a daemon whose key is refused fails its calls, and awaits another
		return true, nil
	}
	s.Logger.Error("ending a mount daemon; what it has not saved is lost", "volume", volume, "err", replaced)
	if err := s.abortDaemon(ctx, staging); err != nil {
		return false, fmt.Errorf("%w; its mount daemon has not ended yet: %s", replaced, status.Convert(err).Message())
	}
	return false, s.forgetCluster(staging)
}

// abortDaemon fails the calls that wait for a daemon, and ends it. A plain stop would wait for its cluster.
func (s *Service) abortDaemon(ctx context.Context, staging string) error {
	if err := mounts.Abort(staging); err != nil {
		return err
	}
	if err := s.Mounter.Stop(ctx, mounter.Stop{Path: staging}); status.Code(err) != codes.DataLoss {
		return err
	}
	return nil // the mounter has logged the loss, and the pods get errors
}

func (s *Service) clusterFile(staging string) string {
	return filepath.Join(s.ClusterDir, fmt.Sprintf("%x", sha256.Sum256([]byte(staging))))
}

// recordedCluster returns the cluster of the daemon at a staging path. It returns 0 if that is unknown, or if there is
// no daemon.
func (s *Service) recordedCluster(staging string) (eggs.ClusterID, error) {
	table, err := mounts.Read()
	if err != nil || !mounts.IsEggsFS(table.Top(staging)) {
		return 0, err
	}
	text, err := os.ReadFile(s.clusterFile(staging))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	id, _ := strconv.ParseUint(string(text), 16, 64) // an interrupted write leaves an empty file
	return eggs.ClusterID(id), err
}

func (s *Service) recordCluster(staging string, cluster eggs.ClusterID) error {
	if err := os.MkdirAll(s.ClusterDir, 0o700); err != nil {
		return err
	}
	return os.WriteFile(s.clusterFile(staging), []byte(cluster.String()), 0o600)
}

func (s *Service) forgetCluster(staging string) error {
	if err := os.Remove(s.clusterFile(staging)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
