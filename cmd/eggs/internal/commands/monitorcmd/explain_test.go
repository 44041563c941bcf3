package monitorcmd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestExplainAgreesWithShards: what --check finds reaches the shard, and from then on explain and the shard's counts
// both say that the file is lost. Without --check it once said "full redundancy".
func TestExplainAgreesWithShards(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	ctx := t.Context()
	memcluster.Put(t, c, eggs.Root, "f", 60_000)
	for _, d := range w.Disks()[:3] {
		d.Lose()
	}
	_, err := explain(ctx, c, "/f", false, true)
	require.NoError(t, err)
	worker := repair.NewWorker(c, repair.WorkerConfig{})
	scheduler := repair.NewScheduler(c, repair.AllShards{}, worker, repair.SchedulerConfig{})
	for _, b := range w.Shard(eggs.Root.Shard()).TakeBad() {
		scheduler.Report(b)
	}
	if err := scheduler.Once(ctx, nil); err == nil {
		t.Fatal("a lost span was repaired")
	}
	all, err := explain(ctx, c, "/f", false, false)
	require.NoError(t, err)
	counts := w.Shard(eggs.Root.Shard()).CountSafety(nil).Safety
	if x := all[0]; x.Readable || !slices.Equal(x.Classes, []string{"lost", "at_risk"}) || counts.Lost.GetFiles() != 1 {
		t.Errorf("explain says %v, the shard %v", x.Classes, counts)
	}
	all, err = explain(ctx, c, "/", false, false)
	require.NoError(t, err)
	if text := all[0].verdict(); strings.Contains(text, "disks") {
		t.Errorf("of a directory: %s", text)
	}
}

// TestSurvivesDomains: what explain promises holds whichever domains are lost, so the
// fullest ones count first.
func TestSurvivesDomains(t *testing.T) {
	for _, c := range []struct {
		say    string
		blocks map[string]int
		spare  int
		want   int
	}{
		{"4+2 on three nodes", map[string]int{"a": 2, "b": 2, "c": 2}, 2, 1},
		{"4+2 on six nodes", map[string]int{"a": 1, "b": 1, "c": 1, "d": 1, "e": 1, "f": 1}, 2, 2},
		{"4+2 on two nodes", map[string]int{"a": 3, "b": 3}, 2, 0},
		{"4+2 with a block lost", map[string]int{"a": 2, "b": 2, "c": 1}, 1, 0},
		{"4+2 with all spare blocks lost", map[string]int{"a": 2, "b": 2}, 0, 0},
		{"4+2 with too many lost", map[string]int{"a": 2, "b": 1}, -1, 0},
		{"three copies", map[string]int{"a": 1, "b": 1, "c": 1}, 2, 2},
	} {
		if got := survivesDomains(c.blocks, c.spare); got != c.want {
			t.Errorf("%s: %d domains, want %d", c.say, got, c.want)
		}
	}
}

// TestWorst: the exit code is that of the worst file.
func TestWorst(t *testing.T) {
	whole, less, gone := &explained{Full: true, Readable: true}, &explained{Readable: true}, &explained{}
	for want, all := range [][]*explained{{whole, whole}, {whole, less, whole}, {less, gone, whole}} {
		if code := cli.Report(worst(all)); code != want {
			t.Errorf("%d, want %d", code, want)
		}
	}
}

// TestExplainDomainsOfBlocks: the failure domains are those of the blocks. They were capped by the number of metadata
// replicas that can fail, so with one replica no file survived any.
func TestExplainDomainsOfBlocks(t *testing.T) {
	_, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	memcluster.Put(t, c, eggs.Root, "f", 60_000)
	a, err := c.Walk(t.Context(), "/f")
	require.NoError(t, err)
	e := &explainer{c: c, reports: reportsOf(c, func(d *wire.RouteDisk) string { return fmt.Sprint(d.Id) })}
	require.NoError(t, e.load(t.Context()))
	e.groups[uint32(a.ID.Shard().Group())] = &wire.PutReplicas{Voters: []uint64{c.Routes().Nodes[0].Id}}
	for disk := range e.domains {
		e.domains[disk] = eggs.DiskID(disk).String()
	}
	x, err := e.file(t.Context(), "/f", a)
	require.NoError(t, err)
	if x.Domains == 0 || x.Domains != x.Disks {
		t.Errorf("with a failure domain for each disk it survives %d disks and %d domains", x.Disks, x.Domains)
	}
}

// reportsOf returns reports of all nodes in which each disk has a device.
func reportsOf(c *client.Client, device func(*wire.RouteDisk) string) map[eggs.NodeID]*wire.NodeStatus {
	reports := map[eggs.NodeID]*wire.NodeStatus{}
	for _, d := range c.Routes().Disks {
		n := cmp.Or(reports[eggs.NodeID(d.Node)], &wire.NodeStatus{})
		n.Disks = append(n.Disks, &wire.DiskStatus{Id: d.Id, Device: device(d)})
		reports[eggs.NodeID(d.Node)] = n
	}
	return reports
}

// TestExplainCountsDrives: the disks of a node that are folders on one drive fail together.
func TestExplainCountsDrives(t *testing.T) {
	_, c := memcluster.NewWithPolicy(t, memcluster.Config{Nodes: 1, Disks: 6}, memcluster.Policy(0, 0))
	memcluster.Put(t, c, eggs.Root, "f", 60_000)
	a, err := c.Walk(t.Context(), "/f")
	require.NoError(t, err)
	for want, device := range map[string]func(*wire.RouteDisk) string{
		"survives the loss of any 2 disks":  func(d *wire.RouteDisk) string { return fmt.Sprint(d.Id) },
		"the loss of one drive can destroy": func(*wire.RouteDisk) string { return "" },
		"several of its disks are on that":  func(d *wire.RouteDisk) string { return fmt.Sprint("sda+", d.Id) },
	} {
		e := &explainer{c: c, reports: reportsOf(c, device)}
		require.NoError(t, e.load(t.Context()))
		e.groups[uint32(a.ID.Shard().Group())] = &wire.PutReplicas{Voters: []uint64{c.Routes().Nodes[0].Id}}
		x, err := e.file(t.Context(), "/f", a)
		require.NoError(t, err)
		if !x.Readable || !strings.Contains(x.verdict(), want) {
			t.Errorf("%q lacks %q", x.verdict(), want)
		}
	}
}

// TestTolerance: the verdict once promised "the loss of any 0 failure domains".
func TestTolerance(t *testing.T) {
	for want, x := range map[string]explained{
		"survives the loss of any 2 disks, or of any 1 failure domain":     {Disks: 2, Domains: 1},
		"survives the loss of any 1 disk, but not of every failure domain": {Disks: 1},
		"the loss of one more disk can destroy it":                         {},
	} {
		x.Readable, x.Spans = true, []explainedSpan{{}}
		if got := x.verdict(); got != "DEGRADED: "+want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// TestExplainCheckOfDirectory: without -r, --check of a directory would verify no block.
func TestExplainCheckOfDirectory(t *testing.T) {
	c := memcluster.New(t, memcluster.Config{}).Client()
	if _, err := explain(t.Context(), c, "/", false, true); !errors.Is(err, eggs.IsDir) {
		t.Errorf("got %v, want IsDir", err)
	}
}
