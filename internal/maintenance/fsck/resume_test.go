package fsck_test

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/fsck"
	"eggsfs/internal/node"
	"eggsfs/internal/spill"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/needs"
)

// TestInterruptions: whether a check is canceled and continued, loses its node, or sorts in temporary files, it finds
// what an undisturbed one finds, before and after the interruption. What it can't do is an error, and erases nothing.
func TestInterruptions(t *testing.T) {
	needs.Time(t)
	bubble.Run(t, checkInterruptions, "raft.(*deferError).Error") // raft never answers a proposal during its shutdown
}

func checkInterruptions(t *testing.T) {
	w := &world{TB: t, ctx: t.Context(), data: t.TempDir(), filesOnly: true}
	cfg := w.config()
	cfg.Network, cfg.Listen, cfg.BlockServices = memnet.New(1).Host("127.0.0.1"), "127.0.0.1:3447", 3
	var n *node.Node
	start := func() {
		var err error
		n, err = node.Start(cfg)
		w.must(err)
		<-n.Ready()
	}
	start()
	defer func() { n.Close() }()
	var err error
	w.c, err = client.Open(w.ctx, client.Config{
		Addrs: []string{n.Addr()}, KeyFile: filepath.Join(w.data, "cluster.key"), Network: cfg.Network,
	})
	w.must(err)
	defer w.c.Close()

	// In each half of the shards, a leaked block and a directory that other groups do not know.
	for _, shard := range []eggs.ShardID{100, 200} {
		dir := dirID(0)
		for dir.Shard() != shard {
			dir++
		}
		w.inode(dir, eggs.Root)
		blocks := w.blocksOfNewFile(dir, "x")
		w.must(os.Link(blocks[0], filepath.Join(filepath.Dir(blocks[1]), filepath.Base(blocks[0]))))
	}
	want, blocks := w.check(false), len(w.blockFiles())
	if !slices.Contains(faults(want), "24 2 leaked blocks") || len(want.Faults) != 3 {
		t.Fatal(faults(want))
	}
	same := func(what string, got *fsck.Report, err error) {
		t.Helper()
		w.must(err)
		got.Seconds, got.Notes = want.Seconds, want.Notes
		a, _ := json.Marshal(got)
		if b, _ := json.Marshal(want); string(a) != string(b) {
			t.Errorf("%s: %s, want %s", what, a, b)
		}
	}

	checkpoint := filepath.Join(t.TempDir(), "checkpoint")
	ctx, cancel := context.WithCancel(w.ctx)
	defer cancel()
	run := fsck.Config{Client: w.c, Checkpoint: checkpoint, Temp: spill.Config{Path: t.TempDir(), Memory: 64}}
	run.Progress = func(done float64) {
		if done >= 0.49 {
			cancel()
		}
	}
	if _, err := fsck.Run(ctx, run); err == nil {
		t.Fatal("a canceled check has a verdict")
	}
	for what, other := range map[string]fsck.Config{
		"other options": {Client: w.c, Checkpoint: checkpoint, Trees: true},
		"another file":  {Client: w.c, Checkpoint: filepath.Join(w.data, "node.json")},
	} {
		if _, err := fsck.Run(w.ctx, other); eggs.KindOf(err) != eggs.Exist {
			t.Errorf("a checkpoint of %s: %v", what, err)
		}
	}
	run.Progress = func(done float64) {
		if done < 0.49 {
			t.Fatal("the check has started over")
		}
	}
	got, err := fsck.Run(w.ctx, run)
	same("continued", got, err)
	if _, err := os.Stat(checkpoint); err == nil {
		t.Error("the checkpoint is still there")
	}

	last := 0.0
	got, err = fsck.Run(w.ctx, fsck.Config{Client: w.c, Progress: func(done float64) {
		if done <= last {
			t.Fatal("the check has started over")
		}
		if last < 0.49 && done >= 0.49 {
			n.Close()
			time.Sleep(3 * time.Second)
			start()
		}
		last = done
	}})
	same("with a restart", got, err)

	var writes atomic.Int32
	full := spill.Config{Path: t.TempDir(), Memory: 64, Allow: func() error {
		if writes.Add(1) > 1 {
			return syscall.ENOSPC
		}
		return nil
	}}
	_, err = fsck.Run(w.ctx, fsck.Config{Client: w.c, Repair: true, Temp: full})
	if eggs.KindOf(err) != eggs.NoSpace || !strings.Contains(err.Error(), full.Path) || len(w.blockFiles()) != blocks {
		t.Errorf("without temporary space: %v; %d of %d blocks are left", err, len(w.blockFiles()), blocks)
	}
}
