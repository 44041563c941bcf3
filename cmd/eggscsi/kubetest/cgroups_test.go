//go:build kubernetes

package kubetest

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// cgroupPrefix starts the name of every sandbox's cgroups.
const cgroupPrefix = "eggsfs-kubetest-"

// hierarchy is a hierarchy of cgroup v1.
type hierarchy struct {
	controllers string // as in the mount options
	mountpoint  string
	own         string // the directory of this process's cgroup
}

func readHierarchies() ([]hierarchy, error) {
	text, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, err
	}
	var all []hierarchy
	for line := range strings.Lines(string(text)) {
		if fields := strings.SplitN(strings.TrimSpace(line), ":", 3); fields[1] != "" {
			mountpoint := "/sys/fs/cgroup/" + strings.TrimPrefix(fields[1], "name=")
			all = append(all, hierarchy{fields[1], mountpoint, filepath.Join(mountpoint, fields[2])})
		}
	}
	if len(all) == 0 {
		return nil, errors.New("the host has only cgroup v2, and the sandbox needs cgroup v1")
	}
	return all, nil
}

// createCgroups creates a cgroup below each of the caller's. It returns those that it has created, also after an error.
func createCgroups(name string) (created []string, err error) {
	all, err := readHierarchies()
	if err != nil {
		return nil, err
	}
	for _, h := range all {
		dir := filepath.Join(h.own, name)
		if err := os.Mkdir(dir, 0o755); err != nil {
			return created, refused("create a cgroup", err)
		}
		created = append(created, dir)
		if h.controllers != "cpuset" {
			continue
		}
		for _, file := range []string{"cpuset.cpus", "cpuset.mems"} { // they start empty
			value, err := os.ReadFile(filepath.Join(h.own, file))
			if err == nil {
				err = os.WriteFile(filepath.Join(dir, file), value, 0)
			}
			if err != nil {
				return created, refused("configure the new cpuset", err)
			}
		}
	}
	return created, nil
}

func joinCgroups(name string) ([]hierarchy, error) {
	all, err := readHierarchies()
	for _, h := range all {
		if err := os.WriteFile(filepath.Join(h.own, name, "cgroup.procs"), []byte("0"), 0); err != nil {
			return nil, refused("enter the new cgroup", err)
		}
	}
	return all, err
}

// removeCgroups removes cgroups with those that the sandbox has created below them.
func removeCgroups(created []string) error {
	var dirs []string
	var failures error
	for _, top := range created {
		failures = errors.Join(failures, filepath.WalkDir(top, func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.IsDir() {
				dirs = append(dirs, path)
			}
			return err
		}))
	}
	deadline := time.Now().Add(time.Minute)
	for _, dir := range slices.Backward(dirs) {
		err := os.Remove(dir)
		for ; errors.Is(err, unix.EBUSY) && time.Now().Before(deadline); err = os.Remove(dir) {
			time.Sleep(pollInterval) // a process is still exiting
		}
		failures = errors.Join(failures, err)
	}
	return failures
}
