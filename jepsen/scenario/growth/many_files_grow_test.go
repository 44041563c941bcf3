//go:build grow

package growth

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/internal/backoff"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/scenario"
	"eggsfs/wire"
)

var manyFiles = flag.Int("many-files", 100_000_000, "for TestManyFilesCosts; the other such tests take a part")

func (l *laboratory) checkNodeMemory() {
	peak := peakOf(l.Node(0).PID())
	if l.t.Logf("the node has used %d MiB", peak); peak > 1024 {
		l.t.Error("that is more than 1 GiB")
	}
}

func TestManyFilesCosts(t *testing.T) {
	compareCosts(t, 200_000, *manyFiles, (*laboratory).checkNodeMemory)
}

// TestManyFilesInOneDirectory: neither the node nor a command holds the names.
func TestManyFilesInOneDirectory(t *testing.T) {
	l := newLaboratory(t, 20_000, *manyFiles/20)
	for _, line := range linesOf("ls /other/flat; snapshot make /other s; rm -r /other/flat") {
		l.timed(line, func() {
			peak := l.run(line)
			if t.Logf("%d MiB", peak); peak > 200 {
				t.Errorf("eggs %s needs too much memory", line)
			}
		})
	}
	l.checkNodeMemory()
}

// TestManyFilesOnThreeReplicas checks, backs up and restores a cluster. Then that grows to three replicas, and one of
// them fails and catches up, while a mount writes.
func TestManyFilesOnThreeReplicas(t *testing.T) {
	needs.Mount(t)
	l := newLaboratory(t, *manyFiles/5, 0)
	l.change()
	for _, line := range linesOf("fsck --metadata; backup $T/backup; restore $T/backup --drill --data $T/drill") {
		l.timed(line, func() { l.run(line) })
	}
	t.Log(scenario.Sh(t, "cd %s; du -sh backup; rm -r drill", l.vars["T"]))
	dir := scenario.Mount(t, l.Cluster) + "/other"
	stop := writeSteadily(t, dir+"/growth")
	l.timed("growth to three replicas", l.growToThreeReplicas)
	stop()
	l.checkNodeMemory()
	stop = writeSteadily(t, dir+"/failover")
	l.Node(0).Kill() // it leads the most groups
	time.Sleep(20 * time.Second)
	l.timed("catching up", func() {
		scenario.StartNode(t, l.Node(0))
		scenario.WaitHealthy(t, l.Cluster)
	})
	stop()
	l.checkNodeMemory()
	if script := os.Getenv("EGGS_MANY_FILES_SCRIPT"); script != "" { // a benchmark, which gets a directory
		t.Log(scenario.ShContext(t.Context(), t, "%s %s", script, dir))
	}
}

func (l *laboratory) growToThreeReplicas() {
	for range 2 {
		n, err := l.Add()
		require.NoError(l.t, err)
		n.Args = n.Args[2:] // without disks
		scenario.StartNode(l.t, n)
	}
	l.run("cluster set replicas=3 --yes")
	c := l.client()
	defer c.Close()
	for ; ; time.Sleep(time.Second) {
		facts, err := clusterfacts.Fetch(l.t.Context(), c)
		require.NoError(l.t, err)
		if !slices.ContainsFunc(facts.Groups, func(g *wire.PutReplicas) bool { return len(g.Voters) < 3 }) {
			break
		}
	}
	scenario.WaitHealthy(l.t, l.Cluster)
}

// writeSteadily creates directories with a file each until stop, which reads them.
func writeSteadily(t *testing.T, top string) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var writer errgroup.Group
	var dirs []string
	var longest time.Duration
	writer.Go(func() (err error) {
		for err == nil && backoff.Sleep(ctx, 20*time.Millisecond) {
			dir, began := fmt.Sprint(top, "/", len(dirs)), time.Now()
			err = errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(dir+"/f", []byte(dir), 0o644))
			dirs, longest = append(dirs, dir), max(longest, time.Since(began))
		}
		return err
	})
	return func() {
		cancel()
		require.NoError(t, writer.Wait())
		for _, dir := range dirs {
			if got, err := os.ReadFile(dir + "/f"); string(got) != dir {
				t.Fatalf("%s/f has %q: %v", dir, got, err)
			}
		}
		t.Logf("%d writes, of which the longest took %v", len(dirs), longest)
	}
}
