package node

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/metrics"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/node/config"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// snapshotNode is a cluster of one node in a bubble. With root, its data folder is a file system of its own.
type snapshotNode struct {
	*testing.T
	n       *Node
	network *memnet.Network
	skipped time.Duration
}

// TestSnapshotsOnNode has its parts on one node, whose start costs more than they do.
func TestSnapshotsOnNode(t *testing.T) {
	needs.Time(t)
	data := t.TempDir()
	if needs.Privileged(t) {
		require.NoError(t, syscall.Mount("tmpfs", data, "tmpfs", 0, "size=256m"))
		t.Cleanup(func() { _ = syscall.Unmount(data, syscall.MNT_DETACH) })
	}
	bubble.Run(t, func(t *testing.T) {
		x := &snapshotNode{T: t, network: memnet.New(1)}
		x.n = x.start("127.0.0.1", Config{Data: data, BlockServices: -1})
		x.checkIdle()
		x.checkKeys()
		if needs.Privileged(t) {
			x.checkFullDataFolder()
		}
		x.checkSchedule()
		x.checkMirror()
		x.checkWrongClock()
	})
}

func (x *snapshotNode) start(ip string, cfg Config) *Node {
	cfg.Listen, cfg.HTTP, cfg.Network, cfg.GCInterval = ip+":3447", "off", x.network.Host(ip), 1000*time.Hour
	cfg.TestClockFile, cfg.UnsafeTestKnobs = filepath.Join(x.TempDir(), "clock"), true
	n, err := Start(cfg)
	require.NoError(x, err)
	x.Cleanup(n.Close)
	wait.Until(x, "the node is ready", n.isReady.Load)
	return n
}

// skip moves the node's clock ahead, as a suspend of its machine would.
func (x *snapshotNode) skip(d time.Duration) {
	x.skipped += d
	then := x.n.clock.Now() + eggs.Time(d)
	require.NoError(x, os.WriteFile(x.n.cfg.TestClockFile, fmt.Appendf(nil, "%+d", int64(x.skipped)), 0o644))
	wait.Until(x, "the clock follows", func() bool { return x.n.clock.Now() >= then })
}

func (x *snapshotNode) mkdir(name string) eggs.InodeID {
	dir, err := x.n.client.Mkdir(x.Context(), eggs.Root, name, client.CreateOptions{Mode: 0o777})
	require.NoError(x, err)
	return dir.ID
}

func (x *snapshotNode) make(c *client.Client, dir eggs.InodeID, name string) client.NamedSnapshot {
	x.Helper()
	s, err := c.MakeSnapshot(x.Context(), dir, name, client.SnapshotOptions{})
	require.NoError(x, err)
	return s
}

// names returns those of a directory's snapshots.
func (x *snapshotNode) names(dir eggs.InodeID) (names []string) {
	all, err := x.n.client.NamedSnapshots(x.Context(), dir)
	require.NoError(x, err)
	for _, s := range all {
		names = append(names, s.Name)
	}
	return names
}

// metric returns the sum of a metric's series.
func (x *snapshotNode) metric(m *metrics.Metric) (sum float64) {
	var samples metrics.Samples
	x.n.Measure(&samples)
	for _, s := range samples {
		if s.Name == m.Name {
			sum += s.Value
		}
	}
	return sum
}

// problem returns the text of the node's problems about schedules.
func (x *snapshotNode) problem() (text string) {
	for _, p := range x.n.NodeStatus().Problems {
		if strings.Contains(p.What, "schedule") {
			text += p.What + "; " + p.Doing
		}
	}
	return text
}

// idleRequests counts the requests by method while only Prometheus asks the node, after it has come to rest.
func (x *snapshotNode) idleRequests() map[string]uint64 {
	count := func(into map[string]uint64) {
		for i, m := range methods {
			took := x.n.stats.requests.took[i].Counts()
			if into[m.name] = took.Total() - into[m.name]; into[m.name] == 0 {
				delete(into, m.name)
			}
		}
	}
	time.Sleep(10 * time.Second)
	sent := map[string]uint64{}
	count(sent)
	time.Sleep(20 * time.Second)
	x.n.NodeStatus()
	x.metric(metrics.Snapshots)
	count(sent)
	return sent
}

// checkIdle: 100 snapshots, some of which will expire, and a schedule cause no request in an idle cluster.
func (x *snapshotNode) checkIdle() {
	c, dir := x.n.client, x.mkdir("idle")
	without := x.idleRequests()
	if x.n.NodeStatus().Snapshots != nil {
		x.Error("a cluster without snapshots has a summary")
	}
	var all sync.WaitGroup
	for i := range 99 {
		all.Go(func() {
			o := client.SnapshotOptions{ExpireAfter: time.Duration(i%2) * 1000 * time.Hour}
			if _, err := c.MakeSnapshot(x.Context(), dir, fmt.Sprint("s", i), o); err != nil {
				x.Error(err)
			}
		})
	}
	all.Wait()
	require.NoError(x, c.ScheduleSnapshots(x.Context(), dir, client.SnapshotPeriod{Name: "weekly", Keep: 1}))
	for method, n := range x.idleRequests() {
		if n > without[method] {
			x.Errorf("%d requests %s with snapshots, and %d without", n, method, without[method])
		}
	}
	if n, age := x.metric(metrics.Snapshots), x.metric(metrics.SnapshotAge); n != 100 || age < 30 || age > 60 ||
		x.metric(metrics.Schedules) != 1 || x.metric(metrics.ScheduleDelay) != 0 || x.problem() != "" {
		x.Errorf("%v snapshots, of which the oldest is %v s old; the summary is %v", n, age, x.n.snapshotSummary())
	}
	require.NoError(x, c.ScheduleSnapshots(x.Context(), dir))
}

// checkKeys: the node stamps requests with their key. So a client key changes only its own snapshots, and cannot get
// around them. A reader key can only list and read.
func (x *snapshotNode) checkKeys() {
	ctx, operator, dir := x.Context(), x.n.client, x.mkdir("keys")
	with := func(role auth.Role, name string) *client.Client {
		_, file := keyFor(x.T, x.n, role, name)
		c, err := client.Open(ctx, client.Config{
			Addrs: []string{x.n.Addr()}, KeyFile: file, Network: x.network.Host("127.0.0.9"),
		})
		require.NoError(x, err)
		return c
	}
	ann, bob, reader := with(auth.Client, "ann"), with(auth.Client, "bob"), with(auth.Reader, "ci")
	defer ann.Close()
	defer bob.Close()
	defer reader.Close()
	denied := func(what string, err error, says string) {
		x.Helper()
		if !errors.Is(err, eggs.Permission) || !strings.Contains(err.Error(), says) {
			x.Errorf("%s: %v", what, err)
		}
	}
	require.NoError(x, operator.SetPolicy(ctx, dir, &wire.Policies{Versions: &wire.VersionsPolicy{Deletable: true}}, 0))
	w, err := operator.Create(ctx, dir, "file", client.CreateOptions{Mode: 0o644})
	require.NoError(x, err)
	_, err = w.Close(ctx)
	require.NoError(x, errors.Join(err, operator.Sync(ctx)))
	file, err := operator.Lookup(ctx, dir, "file")
	require.NoError(x, err)
	kept, bobs := x.make(operator, dir, "kept"), x.make(bob, dir, "bobs")
	require.NoError(x, ann.Unlink(ctx, dir, "file", 0))

	for s, says := range map[client.NamedSnapshot]string{kept: "the cluster key", bobs: "another key, bob"} {
		denied("remove "+s.Name, ann.RemoveSnapshot(ctx, s), says)
		denied("hold "+s.Name, ann.HoldSnapshot(ctx, s, true), says)
		require.NoError(x, operator.HoldSnapshot(ctx, s, true))
		denied("release "+s.Name, ann.HoldSnapshot(ctx, s, false), says)
	}
	denied("release the operator's hold", bob.HoldSnapshot(ctx, bobs, false), "held with the cluster key")
	require.NoError(x, errors.Join(operator.HoldSnapshot(ctx, kept, false), operator.HoldSnapshot(ctx, bobs, false)))
	listed, _ := x.n.replicas.cdc.Load().LocalSnapshots()
	bobsKey := listed[slices.IndexFunc(listed, func(s *wire.NamedSnapshot) bool { return s.Name == "bobs" })].Key
	_, err = ann.CallNode(ctx, x.n.id, wire.MethodCdc, &wire.CdcRequest{Key: bobsKey, Op: &wire.CdcRequest_RemoveSnapshot{
		RemoveSnapshot: &wire.RemoveSnapshot{Root: uint64(dir), Name: "bobs"},
	}}, func() wire.Message { return &wire.CdcReply{} })
	denied("name another key", err, "may not do this: Cdc key")
	denied("schedule", ann.ScheduleSnapshots(ctx, dir, client.SnapshotPeriod{Name: "daily", Keep: 1}), "SnapshotSchedule")
	_, err = ann.Fenced().Do(ctx, &wire.ShardRequest{
		Shard: uint32(dir.Shard()), Epoch: &wire.EpochStep{Kind: wire.EpochStep_UNPIN, Epoch: bobs.Epoch},
	})
	denied("unpin", err, "EpochStep")
	deleteVersion := func() error {
		_, err := ann.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_DeleteVersion{DeleteVersion: &wire.DeleteVersion{
			Dir: uint64(dir), Name: "file", Clearance: &wire.Clearance{Epoch: math.MaxUint64},
			Edge: &wire.EdgeRef{Time: int64(file.Time), Target: uint64(file.Target), Owned: true},
		}}})
		return err
	}
	denied("delete a version with a clearance", deleteVersion(), "retains the version")

	_, err = reader.MakeSnapshot(ctx, dir, "readers", client.SnapshotOptions{})
	denied("create as a reader", err, "only reads files")
	denied("remove as a reader", reader.RemoveSnapshot(ctx, kept), "only reads files")
	found, err := reader.SnapshotContaining(ctx, dir, "kept")
	require.NoError(x, err)
	if a, err := reader.InSnapshot(found).Walk(ctx, "/file"); err != nil || a.ID != file.Target {
		x.Errorf("a reader finds %v in the snapshot: %v", a, err)
	}
	require.NoError(x, errors.Join(bob.RemoveSnapshot(ctx, bobs), operator.RemoveSnapshot(ctx, kept), deleteVersion()))
}

// checkFullDataFolder: without space for the log, no snapshot is created, by a request or by a schedule. One can still
// be held, removed and unpinned.
func (x *snapshotNode) checkFullDataFolder() {
	ctx, c, dir := x.Context(), x.n.client, x.mkdir("full")
	hourly := client.SnapshotPeriod{Name: "hourly", Keep: 1}
	old := x.make(c, dir, "old")
	require.NoError(x, c.ScheduleSnapshots(ctx, dir, hourly))
	wait.Until(x, "the schedule's first snapshot", func() bool { return len(x.names(dir)) == 2 })
	filler, err := os.Create(filepath.Join(x.n.cfg.Data, "filler"))
	require.NoError(x, err)
	space := x.n.dir.Space()
	require.NoError(x, syscall.Fallocate(int(filler.Fd()), 0, 0, int64(space.Free-space.MinFree(x.n.cfg.Reserve)*9/10)))
	wait.Until(x, "the node is short of space", func() bool { return len(x.n.shortNodes()) == 1 })

	_, err = c.MakeSnapshot(ctx, dir, "new", client.SnapshotOptions{})
	for _, err := range []error{err, c.ScheduleSnapshots(ctx, eggs.Root, hourly)} {
		if !errors.Is(err, eggs.NoSpace) || !strings.Contains(err.Error(), "data directories") {
			x.Errorf("without space: %v", err)
		}
	}
	failedRequests := x.metric(metrics.RequestFailures)
	x.skip(3 * time.Hour)
	wait.Until(x, "three attempts fail", func() bool { return x.metric(metrics.SnapshotFailures) >= 3 })
	events := slices.DeleteFunc(x.n.events.all(), func(e *wire.Event) bool { return !strings.Contains(e.Text, "snapshots") })
	if p := x.problem(); !strings.Contains(p, "1 schedule are overdue") || !strings.Contains(p, "data directories") ||
		len(events) != 1 || x.metric(metrics.RequestFailures) != failedRequests {
		x.Errorf("the problem is %q, the events are %v, and %v more requests have failed", p, events,
			x.metric(metrics.RequestFailures)-failedRequests)
	}
	require.NoError(x, errors.Join(c.HoldSnapshot(ctx, old, true), c.HoldSnapshot(ctx, old, false),
		c.RemoveSnapshot(ctx, old), c.ScheduleSnapshots(ctx, dir)))
	wait.Until(x, "the epoch is unpinned", func() bool {
		_, err := c.Query(ctx, &wire.ShardQuery{Shard: uint32(dir.Shard()), Query: &wire.ShardQuery_Stat{
			Stat: &wire.Stat{Ids: []uint64{uint64(dir)}, Epoch: old.Epoch},
		}})
		return errors.Is(err, eggs.Stale)
	})
	require.NoError(x, errors.Join(filler.Close(), os.Remove(filler.Name())))
	wait.Until(x, "the node has space", func() bool { return len(x.n.shortNodes()) == 0 })
}

// checkSchedule: in a restored cluster that is held, nothing expires and a schedule becomes overdue. It is suspended
// when its directory is removed.
func (x *snapshotNode) checkSchedule() {
	ctx, c, dir := x.Context(), x.n.client, x.mkdir("scheduled")
	retireAfter := func(ns int64) {
		_, err := c.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_PutCluster{PutCluster: &wire.PutCluster{RetireAfterNs: ns}}})
		require.NoError(x, err)
	}
	_, err := c.MakeSnapshot(ctx, dir, "brief", client.SnapshotOptions{ExpireAfter: time.Hour})
	require.NoError(x, errors.Join(err, c.ScheduleSnapshots(ctx, dir, client.SnapshotPeriod{Name: "hourly", Keep: 1})))
	wait.Until(x, "the schedule's first snapshot", func() bool { return len(x.names(dir)) == 2 })
	before := x.names(dir)
	retireAfter(-int64(x.n.clock.Now()) - int64(24*time.Hour))
	wait.Until(x, "the cluster is held", x.n.isHeld)
	x.skip(3 * time.Hour)
	time.Sleep(11 * time.Second) // the coordinator reads the clock
	if p := x.problem(); !slices.Equal(x.names(dir), before) || !strings.Contains(p, "paused: the cluster was restored") ||
		x.metric(metrics.SchedulesOverdue) != 1 || x.metric(metrics.ScheduleDelay) < 2*3600 {
		x.Errorf("while held, the snapshots are %v, and the problem is %q", x.names(dir), p)
	}
	retireAfter(int64(time.Hour))
	wait.Until(x, "the schedule catches up", func() bool { now := x.names(dir); return len(now) == 1 && now[0] > before[1] })
	if p := x.problem(); p != "" {
		x.Errorf("afterwards the problem is %q", p)
	}

	sub, err := c.Mkdir(ctx, dir, "sub", client.CreateOptions{})
	require.NoError(x, err)
	ids := []uint64{uint64(eggs.Root), uint64(dir), uint64(sub.ID)}
	if p := x.n.Paths(ctx, ids); p[ids[0]] != "/" || p[ids[1]] != "/scheduled" || p[ids[2]] != "/scheduled/sub" {
		x.Errorf("the paths are %v", p)
	}
	require.NoError(x, errors.Join(c.Rmdir(ctx, dir, "sub"), c.Rmdir(ctx, eggs.Root, "scheduled")))
	wait.Until(x, "the schedule is suspended", func() bool { return x.metric(metrics.SchedulesSuspended) == 1 })
	if p := x.problem(); !strings.Contains(p, "1 schedule are suspended") || len(x.n.Paths(ctx, ids)) != 1 {
		x.Errorf("the problem is %q, and the paths are %v", p, x.n.Paths(ctx, ids))
	}
}

// checkWrongClock: snapshots pause as in checkSchedule while another node's clock differs, and in a drill.
func (x *snapshotNode) checkWrongClock() {
	if why := x.n.snapshotsPaused(); why != "" {
		x.Errorf("snapshots are paused: %s", why)
	}
	x.start("127.0.0.2", Config{ // its clock has not skipped
		Data: x.TempDir(), BlockServices: 1, Roles: config.RoleBlock, Join: []string{x.n.Addr()},
		KeyFile: filepath.Join(x.n.cfg.Data, "cluster.key"),
	})
	wait.Until(x, "the clocks differ", func() bool { return strings.Contains(x.n.snapshotsPaused(), "clock") })
	edit(x.T, x.n, func(id *datadir.Identity) { id.Lineage = datadir.LineageOf(&wire.Lineage{Drill: true}) })
	if why := x.n.snapshotsPaused(); !strings.Contains(why, "drill") {
		x.Errorf("in a drill: %q", why)
	}
}
