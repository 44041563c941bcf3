package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/cmd/eggscsi/mounts"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// container starts a process in a mount namespace with a slave of target, as HostToContainer does. It calls change with
// the slave's path in the namespace, and returns that path as the test sees it.
func container(t *testing.T, target string, change func(path string) error) string {
	path := t.TempDir()
	cmd := exec.Command("cat")
	input, err := cmd.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, mounts.OnOwnThread(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
			return err
		}
		if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
			return err
		}
		if err := unix.Mount(target, path, "", unix.MS_BIND, ""); err != nil {
			return err
		}
		table, err := mounts.Read()
		for _, m := range table {
			if strings.HasPrefix(m.FSType, "fuse") && m.Mountpoint != path { // copies keep other tests' mounts busy
				_ = unix.Unmount(m.Mountpoint, unix.MNT_DETACH) // its test may have removed the directory
			}
		}
		return errors.Join(err, change(path), cmd.Start())
	}))
	t.Cleanup(func() { require.NoError(t, errors.Join(input.Close(), cmd.Wait())) })
	return fmt.Sprint("/proc/", cmd.Process.Pid, "/root", path)
}

// testPropagation: the mount that repairs a target reaches running containers, except those in which it would make a
// read-only volume writable, or hide another volume.
func (h *host) testPropagation(t *testing.T) {
	v := h.dynamic(t, "propagation")
	pod, reader := v.pod("a", false), v.pod("b", true)
	require.NoError(t, os.Mkdir(filepath.Join(pod, "scratch"), 0o755))
	for _, target := range []string{pod, reader} {
		require.NoError(t, unix.Mount("", target, "", unix.MS_SHARED, ""))
	}
	readOnly := func(path string) error {
		return unix.Mount("", path, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, "")
	}
	plain := container(t, pod, func(string) error { return nil })
	restricted, restrictedClaim := container(t, pod, readOnly), container(t, reader, readOnly)
	nested := container(t, pod, func(path string) error { return unix.Mount("tmpfs", path+"/scratch", "tmpfs", 0, "") })

	for _, name := range []string{"first", "second"} {
		require.NoError(t, syscall.Kill(v.daemon(), syscall.SIGKILL))
		wait.Until(t, "the end of the mount", func() bool { return unix.Statfs(pod, new(unix.Statfs_t)) == unix.ENOTCONN })
		wait.NoError(t, "the repair", func() error { return errors.Join(v.publish(pod, false), write(plain, name, name)) })
		v.checkStored(name, name)
		failsWith(t, write(restricted, "written", ""), syscall.ENOTCONN)
		_ = write(nested, "scratch/file", "") // the kernel may still have the name, and reach the other volume
		failsWith(t, unix.Access(filepath.Join(pod, "scratch/file"), unix.F_OK), syscall.ENOENT)
		require.NoError(t, v.publish(reader, true))
		require.NoError(t, unix.Access(filepath.Join(restrictedClaim, name), unix.R_OK))
	}
}
