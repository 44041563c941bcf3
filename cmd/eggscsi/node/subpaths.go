package node

import (
	"path/filepath"
	"strings"

	"github.com/moby/sys/mountinfo"

	"eggsfs/cmd/eggscsi/mounts"
)

// subPathDir returns the directory below which the kubelet binds the subPaths of a target, or "" for a target that is
// not the kubelet's:
//
//	POD/volumes/kubernetes.io~csi/VOLUME/mount    the target
//	POD/volume-subpaths/VOLUME/CONTAINER/INDEX    a subPath
func subPathDir(target string) string {
	volume := filepath.Dir(target)
	pod, ok := strings.CutSuffix(filepath.Dir(volume), "/volumes/kubernetes.io~csi")
	if !ok {
		return ""
	}
	return filepath.Join(pod, "volume-subpaths", filepath.Base(volume))
}

// detachDeadSubPaths removes the kubelet's subPath mounts of earlier daemons. The kubelet cannot start a container with
// a dead one, and never replaces it. If there is none, it binds the subPath again from the target.
//
// The caller must not have repaired the target in the same call: the kubelet may be starting a container with a subPath
// that it checked before the daemon died, and that container would get the local disk. The kubelet's next call follows
// the end of that start.
func (s *Service) detachDeadSubPaths(volume string, table mounts.Table, target *mountinfo.Info) error {
	dir := subPathDir(target.Mountpoint)
	if dir == "" {
		return nil
	}
	for _, m := range table {
		if !strings.HasPrefix(m.Mountpoint, dir+"/") || !mounts.IsEggsFS(m) || mounts.SameDevice(m, target) {
			continue
		}
		if err := mounts.DetachExactly(m); err != nil {
			return err
		}
		s.Logger.Info("removed a dead subPath mount", "volume", volume, "path", m.Mountpoint)
	}
	return nil
}
