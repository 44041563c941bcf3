//go:build kubernetes

package kubetest

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
)

// The settings that Kubernetes, containerd, runc or a network plugin might change.
var (
	hostSysctls = []string{
		"vm/*", "kernel/panic*", "kernel/keys/*", "kernel/hostname", "kernel/pid_max", "fs/inotify/*", "fs/fuse/*",
		"net/ipv4/ip_forward", "net/ipv?/conf/all/*",
	}
	cgroupSettings = []string{
		"cpu.shares", "cpu.cfs_quota_us", "cpuset.cpus", "cpuset.mems", "memory.limit_in_bytes", "pids.max",
		"devices.list", "freezer.state",
	}
)

// hostState maps each mount, cgroup and sysctl of the host to its settings.
type hostState map[string]string

// readHost reads what the sandbox with the given cgroup must leave unchanged.
func readHost(cgroup string) (hostState, error) {
	state := hostState{}
	mounts, err := mountinfo.GetMounts(nil)
	if err != nil {
		return nil, err
	}
	for _, m := range mounts {
		if !ofOtherTests(m) {
			state["mount "+m.Mountpoint] += fmt.Sprintln(m.ID, m.FSType, m.Root, m.Options, m.Optional, m.VFSOptions)
		}
	}
	hierarchies, err := readHierarchies()
	if err != nil {
		return nil, err
	}
	for _, h := range hierarchies {
		for _, dir := range []string{h.mountpoint, h.own} {
			entries, err := os.ReadDir(dir)
			if err != nil {
				return nil, err
			}
			for _, e := range entries {
				path := filepath.Join(dir, e.Name())
				if e.IsDir() && (e.Name() == cgroup || !strings.HasPrefix(e.Name(), cgroupPrefix)) {
					state["cgroup "+path] = "exists"
				} else if slices.Contains(cgroupSettings, e.Name()) {
					state.addFile("cgroup", path)
				}
			}
		}
	}
	for _, pattern := range hostSysctls {
		paths, _ := filepath.Glob("/proc/sys/" + pattern) // the patterns are valid
		for _, path := range paths {
			if info, err := os.Stat(path); err == nil && info.Mode() == 0o644 { // the others are counters or triggers
				state.addFile("sysctl", path)
			}
		}
	}
	return state, nil
}

func (s hostState) addFile(kind, path string) {
	value, err := os.ReadFile(path)
	s[kind+" "+path] = fmt.Sprint(string(value), err)
}

// ofOtherTests reports whether a mount is of the kind that other tests on the host make and remove meanwhile.
func ofOtherTests(m *mountinfo.Info) bool {
	below := func(dir string) bool { return strings.HasPrefix(m.Mountpoint, dir+"/") }
	if below(*outDir) || below("/var/lib") || strings.HasPrefix(m.Mountpoint, "/run/netns/cni-") {
		return false
	}
	return strings.HasPrefix(m.FSType, "fuse.") ||
		slices.ContainsFunc([]string{"/tmp", "/dev/shm", "/run/netns"}, below)
}

func compareHost(before, after hostState) error {
	all := maps.Clone(before)
	maps.Copy(all, after)
	var changes []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if before[name] != after[name] {
			changes = append(changes, fmt.Sprintf("%s: %q before, %q after", name, before[name], after[name]))
		}
	}
	if changes != nil {
		return fmt.Errorf("the host has changed during the test:\n%s", strings.Join(changes, "\n"))
	}
	fmt.Printf("The host is unchanged: compared %d mounts, cgroup settings and sysctls.\n", len(all))
	return nil
}

// checkNoLiveMount fails if the host has an EggsFS mount and a process that may serve it.
// It sends no request to a mount.
func checkNoLiveMount() error {
	mounts, err := mountinfo.GetMounts(mountinfo.FSTypeFilter("fuse.eggsfs"))
	if err != nil || len(mounts) == 0 {
		return err
	}
	own, err := os.Readlink("/proc/self/ns/mnt")
	if err != nil {
		return err
	}
	processes, _ := filepath.Glob("/proc/[0-9]*") // the patterns are valid
	for _, process := range processes {
		if namespace, _ := os.Readlink(process + "/ns/mnt"); namespace != own {
			continue
		}
		descriptors, _ := filepath.Glob(process + "/fd/*")
		for _, descriptor := range descriptors {
			if file, _ := os.Readlink(descriptor); file == "/dev/fuse" {
				return fmt.Errorf("%s serves a mount, which the sandbox would keep busy", process)
			}
		}
	}
	return nil
}
