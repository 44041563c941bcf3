package node

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"eggsfs/blockd"
	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/bug"
	"eggsfs/internal/client/health"
	"eggsfs/internal/metrics/alerts"
	"eggsfs/internal/node/clock"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/node/links"
	"eggsfs/internal/node/web"
	"eggsfs/internal/raft/mesh"
	"eggsfs/internal/raft/raftgroup"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// alertScene is the report of a healthy node, to which a test adds the condition of an alert.
type alertScene struct {
	*wire.NodeStatus
	t    *testing.T
	node *Node
	in   *health.Input
}

// counterparts has the code under which the status reports the condition of each alert, and that condition.
var counterparts = map[string]struct {
	code  string
	cause func(alertScene)
}{
	"EggsNoMajority":      {"no-majority", func(s alertScene) { s.Facts.Groups[0].Voters = []uint64{s.Id, 2, 3} }},
	"EggsFilesUnreadable": {"files-unavailable", func(s alertScene) { s.Safety.Unavailable = &wire.Tally{Files: 1} }},
	"EggsSpansLost":       {"files-lost", func(s alertScene) { s.Safety.Lost = &wire.Tally{Files: 1} }},
	"EggsFilesUnsafe":     {"files-below-policy", func(s alertScene) { s.Safety.Provisional = &wire.Tally{Files: 1} }},
	"EggsRepairStuck":     {"files-degraded", func(s alertScene) { s.Safety.Degraded = &wire.Tally{Files: 1} }},
	"EggsSpansNarrow":     {"spans-narrow", func(s alertScene) { s.NarrowSpans = 1 }},
	"EggsNodeDown":        {"node-down", func(s alertScene) { s.in.Silent = []eggs.NodeID{2} }},
	"EggsDiskFailed":      {"disk-failed", func(s alertScene) { s.Disks[0].Error = "input/output error" }},
	"EggsBadBlocks":       {"disk-corrupting", func(s alertScene) { s.Disks[0].Corrupting = true }},
	"EggsScrubOverdue":    {"scrub-overdue", func(s alertScene) { s.Disks[0].Scrub = &wire.ScrubStatus{Overdue: true} }},
	"EggsBackupFailing":   {"backup-failing", func(s alertScene) { s.Backup = &wire.BackupStatus{Error: "full"} }},
	"EggsDisksFull":       {"low-space", func(s alertScene) { s.setFree(1 << 35) }},
	"EggsSafeSpaceLow":    {"low-space", func(s alertScene) { s.setFree(1 << 37) }},
	"EggsUnavailable":     {health.Unavailable, func(s alertScene) { s.setFree(0) }},
	"EggsDegraded":        {health.Degraded, func(s alertScene) { s.Disks[0].NoInodes = true }},
	"EggsDisksFillUp":     {"disks-fill-up", alertScene.fillUp},
	"EggsDiskSlow":        {"disk-slow", alertScene.slowDisk},
	"EggsLinkSlow":        {"link-slow", alertScene.slowLink},
	"EggsClockWrong":      {"clock-behind", alertScene.wrongClock},
	"EggsNodeNotReady": {"node-not-ready", func(s alertScene) {
		wait.Until(s.t, "it is not enrolled", func() bool { // the node may enrol again at any time
			s.node.enrolment.done.Store(false)
			s.Problems = s.node.problems(s.NodeStatus)
			return !s.node.enrolment.done.Load()
		})
		s.t.Cleanup(func() { s.node.enrolment.done.Store(true) })
	}},
	"EggsNodeLost": {"node-irreplaceable", func(s alertScene) {
		s.Facts.Nodes = append(s.Facts.Nodes, &wire.NodeFact{Id: 2, Lost: true})
		s.Facts.Groups[0].Voters = []uint64{s.Id, 2}
	}},
	"EggsDataFolderFull": {"data-full", func(s alertScene) {
		s.report(datadir.Space{Capacity: 1 << 40}.Problem("n", "/data", 1<<30))
	}},
	"EggsDataStalled": {"data-stalled", func(s alertScene) {
		s.report(stallProblem("n", "/data", raftgroup.LogHealth{Stalled: time.Minute}))
	}},
	"EggsRequestsFail": {"requests-fail", func(s alertScene) {
		for age := range int64(16) {
			s.Minutes = append(s.Minutes, &wire.Minute{Number: s.in.Now.Std().Unix()/60 - age, Queries: 1000, Failed: 20})
		}
	}},
	"EggsGroupStopped": {"group-stopped", func(s alertScene) { s.Groups[0].State = health.StateStopped }},
	"EggsBug": {"bug", func(s alertScene) {
		s.report(bugProblem("n", "f", bug.Count{Times: 1}))
	}},
	"EggsReplicaStopped": {"replica-stopped", func(s alertScene) {
		s.report(s.node.stoppedProblem("n", "f", []string{"group 7"}))
	}},
	"EggsMirrorLagging": {"mirrors-lagging", func(s alertScene) {
		s.Mirrors = &wire.MirrorSummary{Lagging: 1, Mirrors: []*wire.MirrorStatus{{}}}
	}},
	"EggsMirrorAbandoned": {"mirror-abandoned", func(s alertScene) { s.Mirrors = &wire.MirrorSummary{Abandoned: 1} }},
	"EggsSnapshotOverdue": {"snapshots-overdue", func(s alertScene) { s.Snapshots = &wire.SnapshotSummary{Overdue: 1} }},
	"EggsVolumeNearLimit": {"volume-near-limit", func(s alertScene) {
		s.Volumes = &wire.VolumeList{NearLimit: 1, Volumes: []*wire.VolumeStatus{{}}}
	}},
}

// TestAlertsHaveCounterparts: a site without Prometheus must be notified of everything for which there is an alert.
func TestAlertsHaveCounterparts(t *testing.T) {
	n := startHealthy(t, t.TempDir())
	healthy := n.NodeStatus()
	healthy.Minutes = nil
	for _, a := range alerts.All() {
		t.Run(a.Name, func(t *testing.T) {
			c, ok := counterparts[a.Name]
			if !ok {
				t.Fatal("the alert needs a problem or a warning in the status, and a row in counterparts")
			}
			s := alertScene{proto.CloneOf(healthy), t, n, &health.Input{Map: n.router.Routes(), Now: n.clock.Now()}}
			s.setFree(1 << 39)
			if got := s.codes(); slices.Contains(got, c.code) {
				t.Fatalf("without the condition, the status has %q", got)
			}
			c.cause(s)
			if got := s.codes(); !slices.Contains(got, c.code) {
				t.Errorf("the status has %q, want %s", got, c.code)
			}
		})
	}
}

// codes returns the health, and the codes of all that a notification would have.
func (s alertScene) codes() []string {
	s.Problems = append(s.Problems, s.node.problems(s.NodeStatus)...)
	s.Warnings = append(s.Warnings, s.node.warnings(s.NodeStatus)...)
	s.in.Nodes = []*wire.NodeStatus{s.NodeStatus}
	r := health.Diagnose(*s.in)
	all := []string{r.State}
	for _, p := range slices.Concat(r.Problems, r.Warnings) {
		all = append(all, p.Code)
	}
	return all
}

func (s alertScene) report(p *wire.Problem) {
	if p != nil {
		s.Problems = append(s.Problems, p)
	}
}

func (s alertScene) setFree(bytes uint64) {
	for _, d := range s.Disks {
		d.Capacity, d.Free = 1<<40, bytes
	}
}

func (s alertScene) fillUp() {
	var page web.Server
	now := time.Now()
	record := func(free uint64) {
		now = now.Add(time.Hour)
		page.RecordSpace(now, &wire.Routes{
			Nodes: []*wire.RouteNode{{Id: 1, Alive: true}},
			Disks: []*wire.RouteDisk{{Id: 1, Node: 1, Capacity: 100, Free: free}},
		}, nil)
	}
	record(50)
	record(48)
	s.Warnings = page.SpaceWarnings()
	record(48)
	if got := page.SpaceWarnings(); len(got) > 0 {
		s.t.Errorf("an hour after the growth has ended: %v", got)
	}
}

func (s alertScene) slowDisk() {
	var measured stats
	for round := range 2 {
		var disks []blockd.DiskStats
		for _, d := range s.Disks {
			calls := disk.Calls{Reads: uint64(round) * minCalls, ReadTime: time.Duration(round) * time.Second}
			disks = append(disks, blockd.DiskStats{Disk: eggs.DiskID(d.Id), Calls: calls})
		}
		disks[0].Calls.ReadTime *= 20
		measured.calls.sample(time.Now().Add(time.Duration(round)*callInterval), disks)
	}
	measured.addWork(s.NodeStatus, s.node.blocks)
}

func (s alertScene) slowLink() {
	bubble.Run(s.t, func(t *testing.T) {
		network, ctx := memnet.New(1), t.Context()
		peers := []links.Peer{{ID: 1, Addr: "10.0.0.1:1"}, {ID: 2, Addr: "10.0.0.2:1"}, {ID: 3, Addr: "10.0.0.3:1"}}
		var monitors []*links.Monitor
		for i, self := range peers {
			host := fmt.Sprint("10.0.0.", i+1)
			network.SetRate(host, 10<<20)
			m := links.New(links.Config{
				Self: self, Network: network.Host(host), Logger: slog.New(slog.DiscardHandler),
				Moved: func() uint64 { return 4 << 20 }, Event: func(_, _ string) {},
				Peers:    func() []links.Peer { return slices.Concat(peers[:i], peers[i+1:]) },
				Counters: func(net.Conn) (links.Counters, error) { return links.Counters{}, nil },
				Dial:     func(ctx context.Context, n wire.Network, to string) (net.Conn, error) { return n.Dial(ctx, to) },
			})
			ln, err := network.Host(host).Listen(self.Addr)
			require.NoError(t, err)
			defer ln.Close()
			go func() {
				for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
					go m.Serve(ctx, conn)
				}
			}()
			monitors = append(monitors, m)
		}
		network.SetRate("10.0.0.2", 1<<20)
		go monitors[0].Run(ctx)
		time.Sleep(time.Minute)
		s.report(monitors[0].Status().Problem)
	})
}

type noGroups struct{ clock.Groups }

func (noGroups) Abstain(bool)           {}
func (noGroups) Stats() raftgroup.Stats { return raftgroup.Stats{} }

func (s alertScene) wrongClock() {
	bubble.Run(s.t, func(t *testing.T) {
		c := clock.New(1, "", slog.New(slog.DiscardHandler), func(_, _ string) {})
		go c.Watch(t.Context(), clock.Cluster{
			Groups: noGroups{}, Stored: func() eggs.Time { return 0 },
			Plan: func() mesh.Plan { return mesh.Plan{Metadata: true, Clocks: map[eggs.NodeID]bool{2: true, 3: true}} },
			Ping: func(context.Context, eggs.NodeID) (*wire.Pong, error) {
				return &wire.Pong{Clock: time.Now().Add(time.Hour).UnixNano()}, nil
			},
		})
		time.Sleep(time.Minute)
		s.report(c.Problem(nil))
	})
}
