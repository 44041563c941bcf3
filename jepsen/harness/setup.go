package harness

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/lossy"
	"eggsfs/jepsen/nemesis"
	"eggsfs/jepsen/netns"
	"eggsfs/jepsen/workload"
)

// HasClock reports whether the binaries have a clock that can be set.
func HasClock(bin string) bool {
	return exec.Command(filepath.Join(bin, "eggsnode"), "--unsafe-test-knobs", "--test-clock-file", "x",
		"--version").Run() == nil
}

func (r *run) setup(ctx context.Context, steps []nemesis.Step) (err error) {
	ctx, cancel := context.WithTimeout(ctx, setupLimit)
	defer cancel()
	cfg := cluster.Config{
		Bin: r.o.Bin, Dir: r.data, Nodes: r.o.Nodes, Env: r.o.Env,
		Network: os.Getuid() == 0 && !r.o.Loopback,
		Args:    []string{"--gc-interval", "3s"}, Voters: r.o.Voters,
	}
	if !r.hasDrives() {
		cfg.Args = append(cfg.Args, "--block-services", fmt.Sprint(r.disksPerNode()))
	}
	if HasClock(r.o.Bin) {
		for i := range cluster.MaxNodes { // also for nodes that join later
			r.clocks = append(r.clocks, filepath.Join(r.data, fmt.Sprintf("clock%d", i+1)))
		}
		cfg.NodeArgs = func(n int) []string {
			return []string{"--unsafe-test-knobs", "--test-clock-file", r.clocks[n]}
		}
	}
	if r.cluster, err = cluster.New(cfg); err != nil {
		return err
	}
	for _, c := range r.clocks {
		if err := os.WriteFile(c, []byte("0"), 0o644); err != nil {
			return err
		}
	}
	if r.needs&nemesis.Disks != 0 {
		for _, n := range r.cluster.Nodes() {
			fs, err := lossy.Mount(n.Data, n.Data+".store", fmt.Sprint(netns.FSPrefix, os.Getpid()))
			if err != nil {
				return err
			}
			r.disks = append(r.disks, fs)
		}
	}
	drives, err := r.startDrives(ctx, r.data)
	if err != nil {
		return err
	}
	if err := r.cluster.Start(ctx); err != nil {
		return err
	}
	r.say("%d nodes are ready", r.o.Nodes)
	// Deleted files are kept for a moment only, so that the collector always has work.
	if err := r.setRetention(ctx, "/", keepDeleted); err != nil {
		return err
	}
	if err := r.open(ctx); err != nil {
		return err
	}
	r.target = &nemesis.Target{
		Cluster: r.cluster, Client: r.clients[clients], Disks: r.disks, Mounts: r.mounts, Clocks: r.clocks,
		Releasing: r.releasing, Drives: drives, Untimed: r.o.Untimed,
	}
	if r.hasStreams() {
		r.target.AwaitProgress = r.awaitProgress
	}
	return r.target.Prepare(ctx, steps)
}

// setRetention sets how long deleted files below a path are kept.
func (r *run) setRetention(ctx context.Context, path string, keep time.Duration) error {
	return r.setPolicy(ctx, path, "snapshot="+keep.String())
}

func (r *run) setPolicy(ctx context.Context, path, policy string) error {
	_, err := r.cluster.Eggs(ctx, "policy", "set", path, policy)
	return err
}

// purge is workload.Env.Purge. The command can fail until gossip has announced the disks of a restarted node.
func (r *run) purge(ctx context.Context, path string) error {
	for end := time.Now().Add(repairLimit); ; time.Sleep(time.Second) {
		out, err := r.cluster.Eggs(ctx, "-o", "json", "gc", "--now", "--yes", path)
		var report struct {
			Failed   int
			Retained bool
		}
		if err == nil || json.Unmarshal(out, &report) == nil && report.Retained && report.Failed == 0 {
			return nil
		}
		if time.Now().After(end) || ctx.Err() != nil {
			return err
		}
	}
}

// open makes clients, mounts and the workloads' directories.
func (r *run) open(ctx context.Context) error {
	for range clients + 1 { // the last one is for the nemesis
		c, err := r.cluster.Client(ctx)
		if err != nil {
			return err
		}
		r.clients = append(r.clients, c)
	}
	var dirs []string
	for i := range r.o.Mounts {
		var own []string
		if !r.onlySharing() { // the kernel asks each time, so answers are linearizable
			own = append(own, "--dir-timeout", "0")
		}
		if r.writesBehind(i) {
			own = append(own, "--write-behind")
		}
		if i == r.o.Mounts-1 { // larger files than this are written back all the time
			own = append(own, "--file-memory", "64KiB", "--spill-max", "16KiB")
		}
		if r.o.Cache {
			dir := filepath.Join(r.data, fmt.Sprint("cache", i+1))
			own = append(own, "--cache-dir", dir, "--cache-size", cacheSize)
		}
		m, err := r.cluster.MountOf(cmp.Or(r.o.MountBin, r.o.Bin), own...)
		if err != nil {
			return err
		}
		r.mounts = append(r.mounts, m)
		dirs = append(dirs, m.Dir)
	}
	r.releasing = make([]sync.RWMutex, len(r.mounts))
	var web []string
	for _, n := range r.cluster.Nodes() {
		web = append(web, n.HTTP)
	}
	for i, w := range r.loads {
		base, err := r.clients[0].Mkdir(ctx, eggs.Root, w.Name(), client.CreateOptions{Mode: 0o755})
		if err != nil {
			return err
		}
		e := &workload.Env{
			Clients: r.clients[:clients], Mounts: dirs, Recorder: r.rec, Seed: r.o.Seed + uint64(i)<<32, Base: base.ID,
			Path: "/" + w.Name(), Out: r.o.Out, Web: web, Pace: r.o.Pace, MountIO: r.o.MountIO,
			Keep: r.setRetention, Set: r.setPolicy, WriteBehind: r.o.WriteBehind || r.o.OneBehind,
			WritesBehind: r.writesBehind, Releasing: r.releasing, StartGateway: r.startGateway, Purge: r.purge,
			StoppedSince: func(mount int, t time.Time) bool { return r.mounts[mount].StoppedSince(t) },
		}
		if err := w.Setup(ctx, e); err != nil {
			return fmt.Errorf("%s: %w", w.Name(), err)
		}
		r.envs = append(r.envs, e)
	}
	return nil
}
