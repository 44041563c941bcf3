package node

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/node/config"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestDisksScrubThemselves: a corrupt block and a missing one that nobody reads are found by their disks, and rebuilt.
func TestDisksScrubThemselves(t *testing.T) {
	needs.Time(t)
	n := startNode(t, Config{BlockServices: 4, TestDisks: config.TestDisks{BlockFiles: true, ScrubPause: 2 * time.Millisecond}})
	damages := []func(string) error{os.Remove, func(path string) error { return os.Truncate(path, 5000) }}
	bad := map[eggs.InodeID]uint64{}
	for i, damage := range damages {
		w, err := n.client.Create(t.Context(), eggs.Root, fmt.Sprint(i), client.CreateOptions{Mode: 0o644})
		require.NoError(t, err)
		_, err = w.Write(bytes.Repeat([]byte("eggs"), 10_000))
		require.NoError(t, err)
		_, err = w.Close(t.Context())
		require.NoError(t, err)
		require.NoError(t, n.client.Sync(t.Context()))
		spans, _, err := n.client.BlockSpans(t.Context(), w.ID(), 0)
		require.NoError(t, err)
		bad[w.ID()] = spans[0].Blocks[0].Block
		paths, _ := filepath.Glob(filepath.Join(n.cfg.Data, "blocks/*/blocks/*", eggs.BlockID(bad[w.ID()]).String()))
		if len(paths) != 1 {
			t.Fatalf("the block is in %v", paths)
		}
		require.NoError(t, damage(paths[0]))
	}
	wait.Until(t, "the blocks are replaced", func() bool {
		for id, block := range bad {
			if spans, _, err := n.client.BlockSpans(t.Context(), id, 0); err != nil ||
				slices.Contains(spans[0].BlockIDs(), block) {
				return false
			}
		}
		return true
	})
	wait.Until(t, "each disk reports its scrub", func() bool {
		return !slices.ContainsFunc(n.NodeStatus().Disks, func(d *wire.DiskStatus) bool { return d.Scrub == nil })
	})
}

// TestLostSegmentIsRebuilt: the blocks of a segment file that disappears, while the node runs or before a start, or
// that is truncated, are rebuilt without a read or a scrub pass. The status has a problem meanwhile.
func TestLostSegmentIsRebuilt(t *testing.T) {
	needs.Time(t)
	n := startNode(t, Config{BlockServices: 4})
	w, err := n.client.Create(t.Context(), eggs.Root, "f", client.CreateOptions{Mode: 0o644})
	require.NoError(t, err)
	_, err = w.Write(bytes.Repeat([]byte("eggs"), 10_000))
	require.NoError(t, err)
	_, err = w.Close(t.Context())
	require.NoError(t, errors.Join(err, n.client.Sync(t.Context())))
	span := func() *client.BlockSpan {
		spans, _, err := n.client.BlockSpans(t.Context(), w.ID(), 0)
		require.NoError(t, err)
		return spans[0]
	}
	truncate := func(segments string) error {
		files, err := filepath.Glob(filepath.Join(segments, "*"))
		for _, file := range files {
			err = errors.Join(err, os.Truncate(file, 5000))
		}
		return err
	}
	for i, c := range []struct {
		stopped bool
		damage  func(segments string) error
		event   string
	}{{false, os.RemoveAll, "missing"}, {true, os.RemoveAll, "missing"}, {true, truncate, "truncated"}} {
		lost := span().Blocks[i%2]
		segments := filepath.Join(servedDisk(n.NodeStatus(), lost.Disk).Path, "segments")
		if c.stopped {
			n.Close()
		}
		require.NoError(t, c.damage(segments))
		if c.stopped {
			n, err = Start(n.cfg)
			require.NoError(t, err)
			t.Cleanup(n.Close)
		}
		wait.Until(t, "the loss is an event", func() bool {
			return slices.ContainsFunc(n.NodeStatus().Events, func(e *wire.Event) bool {
				return e.Level == "error" && strings.Contains(e.Text, "segment files are "+c.event)
			})
		})
		wait.Until(t, "the node is ready", n.isReady.Load)
		wait.Until(t, "the block is replaced", func() bool {
			st, err := n.ClusterStatus(t.Context())
			require.NoError(t, err)
			problems := st.Problems
			replaced := !slices.Contains(span().BlockIDs(), lost.Block)
			if !replaced && len(problems) == 0 {
				t.Fatal("the status has no problem before the repair")
			}
			return replaced && len(problems) == 0
		})
	}
}

// TestScrubProblems: overdue disks are one problem of their node, unless they are retired.
func TestScrubProblems(t *testing.T) {
	disk := func(id uint64, days time.Duration) *wire.DiskStatus {
		return &wire.DiskStatus{
			Id: id, Path: fmt.Sprint("/d", id),
			Scrub: &wire.ScrubStatus{OldestNs: int64(days * 24 * time.Hour), Overdue: days > 35},
		}
	}
	st := &wire.NodeStatus{
		Disks: []*wire.DiskStatus{{Id: 9}, disk(1, 20), disk(2, 90)},
		Facts: &wire.Facts{Disks: []*wire.DiskFact{{Id: 2, Retired: true}}},
	}
	if got := scrubProblems("n", st, 0); got != nil {
		t.Errorf("%v", got)
	}
	st.Disks = append(st.Disks, disk(3, 40), disk(4, 50))
	if got := scrubProblems("n", st, 0); len(got) != 1 ||
		!strings.HasSuffix(got[0].What, "2 disks of node n is overdue: the oldest check on /d4 was 50 days ago") {
		t.Errorf("%v", got)
	}
}
