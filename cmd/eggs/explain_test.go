package main

import (
	"slices"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/repair"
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
	m := repair.NewMigrator(repair.MigratorConfig{
		Client: c, Bad: func(s eggs.ShardID) []*wire.BadBlock { return w.Shard(eggs.Root.Shard()).TakeBad() },
	})
	if _, err := m.Once(ctx, nil); err == nil {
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
		if code := report(worst(all)); code != want {
			t.Errorf("%d, want %d", code, want)
		}
	}
}
