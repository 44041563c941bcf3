package main

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"eggsfs/internal/backoff"
	"eggsfs/jepsen/slowdisk"
)

// findProgram returns the path of a program of another file system: the value of the variable BENCH_ and its name, such
// as BENCH_WEED, or else from PATH.
func findProgram(name string) (string, error) {
	variable := "BENCH_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
	value := os.Getenv(variable)
	path, err := exec.LookPath(cmp.Or(value, name))
	switch {
	case err == nil:
		return path, nil
	case value != "":
		return "", fmt.Errorf("%s: %w", variable, err)
	}
	return "", fmt.Errorf("%s is not installed: add it to PATH, or set %s", name, variable)
}

// program is findProgram, and adds the program's version to the head of the report. flag makes it print that.
func (e *env) program(ctx context.Context, name, flag string) (string, error) {
	path, err := findProgram(name)
	if err != nil {
		return "", err
	}
	out, _, err := command(ctx, []string{path, flag})
	first, _, _ := strings.Cut(string(out), "\n")
	if err == nil {
		e.rep.describe(name, strings.Join(strings.Fields(first), " "))
	}
	return path, err
}

// group is the servers of another file system, and the directory with all that they write.
type group struct {
	e           *env
	name, label string
	vars        []string // of the environment
	dir         string
	daemons     []*daemon
}

func (e *env) group(name, label string, vars ...string) (*group, error) {
	dir, err := os.MkdirTemp(e.dir, name)
	return &group{e: e, name: name, label: label, vars: append(vars, "TMPDIR="+dir), dir: dir}, err
}

// serve starts a server and waits until it answers at addr.
func (g *group) serve(addr, program string, args ...string) error {
	d, err := g.e.daemon(g.e.servers, fmt.Sprintf("%s%d", g.name, len(g.daemons)), g.vars, program, args...)
	if err != nil {
		return err
	}
	g.daemons = append(g.daemons, d)
	return listening(d, addr)
}

// mount runs the command that args returns for a new directory and a cache of its own.
func (g *group) mount(program string, args func(dir, cache string) []string) (s system, unmount func(), err error) {
	dir, err := os.MkdirTemp(g.dir, "mnt")
	if err != nil {
		return s, nil, err
	}
	cache := dir + "-cache"
	if err := os.Mkdir(cache, 0o755); err != nil {
		return s, nil, err
	}
	d, unmount, err := g.e.fuse(dir, g.name+"-"+filepath.Base(dir), g.vars, program, args(dir, cache)...)
	if err != nil {
		return s, nil, err
	}
	pids := []int{d.Process.Pid}
	for _, d := range g.daemons {
		pids = append(pids, d.Process.Pid)
	}
	return system{
		name: g.name, label: g.label, dir: dir, daemon: pids[0], pids: func() []int { return pids },
	}, unmount, nil
}

// end stops the servers, the last first.
func (g *group) end() {
	for _, d := range slices.Backward(g.daemons) {
		d.end()
	}
	os.RemoveAll(g.dir)
}

// seaweed starts a master, two volume servers with two copies of everything, and a filer. None of them may report to
// its makers.
func (e *env) seaweed(ctx context.Context) (*running, error) {
	return e.seaweedOn(ctx, &slowdisk.Set{})
}

// seaweedOn gives each volume server half of the disks, or a directory if there are none.
func (e *env) seaweedOn(ctx context.Context, set *slowdisk.Set) (r *running, err error) {
	weed, err := e.program(ctx, "weed", "version")
	if err != nil {
		return nil, err
	}
	ports, err := freePorts(4)
	if err != nil {
		return nil, err
	}
	g, err := e.group("seaweedfs", "SeaweedFS:")
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			g.end()
		}
	}()
	var dirs [2][]string // by volume server
	for i, d := range set.Disks {
		dirs[i%2] = append(dirs[i%2], d.Dir)
	}
	if len(set.Disks) == 0 {
		dirs = [2][]string{{g.dir + "/vol1"}, {g.dir + "/vol2"}}
	}
	ip := e.servers.ip()
	at := func(i int) string { return fmt.Sprintf("%s:%d", ip, ports[i]) }
	for i, args := range [][]string{
		{
			"master", "-mdir=" + g.dir, "-peers=none", "-telemetry=false", "-defaultReplication=001",
			"-volumeSizeLimitMB=1024",
		},
		{"volume", "-dir=" + strings.Join(dirs[0], ","), "-max=50", "-master=" + at(0), "-preStopSeconds=0"},
		{"volume", "-dir=" + strings.Join(dirs[1], ","), "-max=50", "-master=" + at(0), "-preStopSeconds=0"},
		{"filer", "-master=" + at(0), "-defaultStoreDir=" + g.dir, "-localSocket=" + g.dir + "/filer.sock"},
	} {
		if err := os.MkdirAll(fmt.Sprintf("%s/vol%d", g.dir, i), 0o755); err != nil {
			return nil, err
		}
		args = append(args, "-ip="+ip, "-ip.bind="+ip, fmt.Sprintf("-port=%d", ports[i]),
			fmt.Sprintf("-port.grpc=%d", ports[i]+10_000))
		if err := g.serve(at(i), weed, args...); err != nil {
			return nil, err
		}
	}
	mount := func() (system, func(), error) {
		return g.mount(weed, func(dir, cache string) []string {
			return []string{
				"mount", "-filer=" + at(3), "-dir=" + dir, "-replication=001", "-cacheDir=" + cache,
				"-localSocket=" + cache + "/sock",
			}
		})
	}
	// The first file waits seconds for a volume. That is no part of what is measured.
	s, unmount, err := mount()
	if err != nil {
		return nil, err
	}
	err = os.WriteFile(filepath.Join(s.dir, "first"), []byte("first"), 0o644)
	unmount()
	if err == nil {
		err = awaitVolumes(ctx, dirs[1])
	}
	return &running{mount: mount, end: g.end, group: g, filer: at(3)}, err
}

// seaweedVolumes is how many volumes with two copies a master makes at a time.
const seaweedVolumes = 6

// awaitVolumes waits until a volume server has its first volumes. A new master can pause for 15 s after the first one,
// and large writes fail meanwhile.
func awaitVolumes(ctx context.Context, dirs []string) error {
	for end := time.Now().Add(startLimit); ; {
		volumes := 0
		for _, dir := range dirs {
			some, err := filepath.Glob(dir + "/*.dat")
			if err != nil {
				return err
			}
			volumes += len(some)
		}
		if volumes >= seaweedVolumes {
			return nil
		}
		if time.Now().After(end) || !backoff.Sleep(ctx, 100*time.Millisecond) {
			return fmt.Errorf("weed has made only %d of %d volumes in %s", volumes, seaweedVolumes, dirs)
		}
	}
}

// freePorts finds loopback ports that are free, as are those 10,000 above them.
func freePorts(n int) ([]int, error) {
	var ports []int
	for p := 12_100; p < 12_900 && len(ports) < n; p++ {
		free := true
		for _, q := range []int{p, p + 10_000} {
			l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", q))
			if err != nil {
				free = false
				break
			}
			l.Close()
		}
		if free {
			ports = append(ports, p)
		}
	}
	if len(ports) < n {
		return nil, fmt.Errorf("no %d free ports between 12100 and 12900", n)
	}
	return ports, nil
}

// listening waits until a server answers at addr, or d has ended.
func listening(d *daemon, addr string) error {
	for end := time.Now().Add(startLimit); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if c, err := net.DialTimeout("tcp", addr, time.Second); err == nil {
			c.Close()
			return nil
		}
		select {
		case <-d.done:
			return fmt.Errorf("%s ended: %s", d.Path, tail(d.log))
		default:
		}
	}
	return fmt.Errorf("%s does not answer at %s after %s: %s", d.Path, addr, startLimit, tail(d.log))
}
