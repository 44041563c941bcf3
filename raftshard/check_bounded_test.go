package raftshard

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// TestCheckNamesSuspects: a fault that a sort or a digest reveals is described in full by the second scan, also when
// every record goes through a temporary file.
func TestCheckNamesSuspects(t *testing.T) {
	whole, shard := newCheckedShard(t), eggs.Root.Shard()
	large, small, open := eggs.InodeID(whole.large), eggs.InodeID(whole.small), eggs.InodeID(whole.open)
	other, _ := spanRecord(whole, open, 0)
	for want, plant := range map[string]func(c *checkedShard){
		fmt.Sprintf("block %x is in a span of %v and of %v", other.lowest(), min(large, open), max(large, open)): func(
			c *checkedShard,
		) {
			c.blocks(func(b []*wire.Block) { b[1].Id = other.lowest() })
		},
		fmt.Sprintf("disk %016x file %v: 1 blocks are not indexed", 7, large): func(c *checkedShard) {
			delete(c.stored, string(key2(tableDisk, uint64(7), large)))
		},
		fmt.Sprintf("disk %016x file %v: 00000001 blocks are indexed; there are 0", 8, large): func(c *checkedShard) {
			c.blocks(func(b []*wire.Block) { b[1].Disk = 9 })
		},
		fmt.Sprintf("disk %016x file %v: 00000000 blocks are indexed; there are 0", 8, small): func(c *checkedShard) {
			c.stored[string(key2(tableDisk, uint64(8), small))] = make([]byte, 4)
		},
		fmt.Sprintf(`%v "large": owns %v, which is not a linked file`, eggs.Root, large): func(c *checkedShard) {
			delete(c.stored, string(key1(tableFile, large)))
		},
	} {
		c := *whole
		c.stored = maps.Clone(whole.stored)
		plant(&c)
		faults, err := CheckWith(t.Context(), c, shard, spill.New(t.Context(), spill.Config{Path: t.TempDir(), Memory: 1}))
		if err != nil || !slices.ContainsFunc(faults, func(f *wire.Fault) bool { return f.Text == want }) {
			t.Errorf("want %q: %v, %v", want, faults, err)
		}
	}
}

// TestCheckInterrupted: a check or a survey that could not read or sort everything gives no verdict.
func TestCheckInterrupted(t *testing.T) {
	whole, shard := newCheckedShard(t), eggs.Root.Shard()
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	for ctx, cfg := range map[context.Context]spill.Config{
		canceled: {}, t.Context(): {Path: filepath.Join(t.TempDir(), "none"), Memory: 1},
	} {
		if faults, err := CheckWith(ctx, whole, shard, spill.New(t.Context(), cfg)); err == nil {
			t.Errorf("a verdict: %v", faults)
		}
		q := &wire.SurveyGroup{Group: uint32(shard), Parts: SurveyTree}
		err := SurveyWith(ctx, whole, q, spill.New(t.Context(), cfg), func(s *wire.Survey) error {
			t.Errorf("emitted %v", s)
			return nil
		})
		if err == nil {
			t.Error("the survey looks complete")
		}
	}
}
