package slowdisk

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// releaseLimit is how long the last users of a disk may take to end.
const releaseLimit = 30 * time.Second

// labelFormat has the process id of a server. It is the source of the server's mounts, and begins the names of its
// backing files. So the kernel's own tables say what to clean up.
const labelFormat = "eggs-slowdisk-%d"

func label(server int) string { return fmt.Sprintf(labelFormat, server) }

func imageName(server, disk int) string { return fmt.Sprintf("%s.%d", label(server), disk) }

// serverOf returns the process id in a label or in the name of a backing file, or 0.
func serverOf(name string) (server int) {
	_, _ = fmt.Sscanf(name, labelFormat, &server)
	return server
}

func serverOfMount(m *mountinfo.Info) int {
	var l loop
	if _, err := fmt.Sscanf(m.Source, "/dev/loop%d", &l); err == nil {
		return l.server()
	}
	return serverOf(m.Source)
}

// servers returns the process ids, of live and of dead servers, that have a mount or a device.
func servers() (all []int, err error) {
	mounts, err := mountinfo.GetMounts(nil)
	for _, m := range mounts {
		all = append(all, serverOfMount(m))
	}
	for _, l := range loops() {
		all = append(all, l.server())
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(pid int) bool { return pid == 0 }), err
}

// sweep removes what dead servers have left. What is still in use remains for the next sweep.
func sweep() error {
	all, err := servers()
	for _, server := range all {
		if name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", server)); string(name) != serverName+"\x00" {
			_ = release(server, 0)
		}
	}
	return err
}

// release removes the mounts and the devices of a server. It waits up to limit for their users.
func release(server int, limit time.Duration) error {
	mounts, err := mountinfo.GetMounts(nil)
	for _, m := range slices.Backward(mounts) {
		if serverOfMount(m) == server {
			err = errors.Join(err, unmount(m))
		}
	}
	return errors.Join(err, whileBusy(limit, func() (err error) {
		for _, l := range loops() {
			if l.server() == server {
				err = errors.Join(err, l.destroy(server))
			}
		}
		return err
	}))
}

func unmount(m *mountinfo.Info) error {
	if m.FSType == "xfs" {
		_ = withFile("thaw", m.Mountpoint, thaw) // it fails unless a Checkpoint was killed
	}
	err := unix.Unmount(m.Mountpoint, unix.MNT_DETACH)
	if err != nil && err != unix.EINVAL && err != unix.ENOENT { // another sweep may have been quicker
		return pathError("unmount", m.Mountpoint, err)
	}
	_ = unix.Rmdir(m.Mountpoint) // this also detaches the mount's copies in other mount namespaces
	return nil
}

func whileBusy(limit time.Duration, try func() error) error {
	for end := time.Now().Add(limit); ; time.Sleep(20 * time.Millisecond) {
		if err := try(); !errors.Is(err, unix.EBUSY) || time.Now().After(end) {
			return err
		}
	}
}
