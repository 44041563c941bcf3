package main

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/moby/sys/mountinfo"

	"eggsfs/cmd/eggscsi/mounts"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// testSubPaths: after the end of a daemon, the kubelet's dead bind mount of a subPath kept the container from starting
// for ever. The publication after the one that repairs the target removes such mounts, and no others.
func (h *host) testSubPaths(t *testing.T) {
	v := h.dynamic(t, "subpaths")
	target := h.path("pod/volumes/kubernetes.io~csi/pv/mount")
	require.NoError(t, os.MkdirAll(filepath.Dir(target), 0o750))
	require.NoError(t, v.publish(target, false))
	defer v.unpublish(target)
	require.NoError(t, os.Mkdir(target+"/dir", 0o755))
	require.NoError(t, write(target, "file", ""))
	bind := func(source, name string) string {
		path := h.path("pod/volume-subpaths/" + name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o750))
		if source == "file" {
			require.NoError(t, os.WriteFile(path, nil, 0o640))
		} else {
			require.NoError(t, os.Mkdir(path, 0o750))
		}
		require.NoError(t, syscall.Mount(filepath.Join(target, source), path, "", syscall.MS_BIND, ""))
		t.Cleanup(func() { require.NoError(t, mounts.Detach(path)) })
		return path
	}
	top := func(path string) *mountinfo.Info {
		table, err := mounts.Read()
		require.NoError(t, err)
		return table.Top(path)
	}
	dir, file, foreign := bind("dir", "pv/a/0"), bind("file", "pv/a/1"), bind("dir", "pv2/a/0")
	dead := top(dir)

	require.NoError(t, syscall.Kill(v.daemon(), syscall.SIGKILL))
	wait.Until(t, "the repair", func() bool {
		return v.publish(target, false) == nil && !mounts.SameDevice(top(target), dead)
	})
	if top(dir) == nil {
		t.Fatal("the subPath was removed together with the repair, while a container may be starting with it")
	}
	live := bind("dir", "pv/b/0")
	require.NoError(t, v.publish(target, false))
	for path, want := range map[string]bool{dir: false, file: false, foreign: true, live: true} {
		if mounted := top(path) != nil; mounted != want {
			t.Errorf("%s: mounted is %t, want %t", path, mounted, want)
		}
	}

	replaced := *dead // as if the kubelet had replaced it after the table was read
	replaced.Mountpoint = live
	require.NoError(t, mounts.DetachExactly(&replaced))
	if top(live) == nil {
		t.Error("a live mount was removed in place of a dead one")
	}
}
