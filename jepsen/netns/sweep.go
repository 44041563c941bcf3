package netns

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// FSPrefix begins the file system name of every mount that the harness makes. The owner's process id follows it.
const FSPrefix = "eggsj-"

var (
	ownLink      = regexp.MustCompile(`^ej(\d+)[a-z]`)
	ownNamespace = regexp.MustCompile(`^ej(\d+)[a-z]-\d+$`)
)

// Sweep removes the namespaces, links, processes and mounts that dead owners have left.
func Sweep() error {
	list, err := run("", "ip", "netns", "list")
	if err != nil {
		return err
	}
	for line := range strings.SplitSeq(list, "\n") {
		name, _, _ := strings.Cut(line, " ")
		if m := ownNamespace.FindStringSubmatch(name); m != nil && dead(m[1]) {
			pids, _ := run("", "ip", "netns", "pids", name)
			for p := range strings.FieldsSeq(pids) {
				if pid, err := strconv.Atoi(p); err == nil && pid > 1 {
					_ = syscall.Kill(pid, syscall.SIGKILL)
				}
			}
			_, _ = run("", "ip", "netns", "del", name)
		}
	}
	links, err := os.ReadDir("/sys/class/net")
	if err != nil {
		return err
	}
	for _, l := range links {
		if m := ownLink.FindStringSubmatch(l.Name()); m != nil && dead(m[1]) {
			_, _ = run("", "ip", "link", "del", l.Name())
		}
	}
	return sweepMounts()
}

func sweepMounts() error {
	return unmount(func(source, _ string) bool {
		pid, ok := strings.CutPrefix(source, FSPrefix)
		return ok && dead(pid)
	})
}

// Clear removes the data directory of an earlier run, and unmounts what is still mounted in it.
func Clear(dir string) error {
	if os.Getuid() == 0 {
		if err := Sweep(); err != nil {
			return err
		}
		err := unmount(func(_, at string) bool { return strings.HasPrefix(at, dir+"/") })
		if err != nil {
			return err
		}
	}
	return os.RemoveAll(dir)
}

// unmount detaches the mounts for which which returns true.
func unmount(which func(source, at string) bool) error {
	b, err := os.ReadFile("/proc/mounts")
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(b)) {
		if f := strings.Fields(line); len(f) > 1 && which(f[0], f[1]) {
			_ = syscall.Unmount(f[1], syscall.MNT_DETACH)
		}
	}
	return nil
}

// owners are the programs that make networks, besides tests.
var owners = []string{"eggsjepsen", "bench"}

// dead reports whether no owner with this process id runs. Another program may have the id now.
func dead(pid string) bool {
	b, err := os.ReadFile("/proc/" + pid + "/comm")
	if err != nil {
		return true
	}
	comm := strings.TrimSpace(string(b))
	return !slices.Contains(owners, comm) && !strings.HasSuffix(comm, ".test")
}
