package bigtree

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/raftshard"
)

// The filler repeats the shard's formats, so it must change with them.
func TestStateIsValid(t *testing.T) {
	shard := eggs.Root.Shard()
	view := Open(t, Shard{Files: 300, Sets: 3}, raftshard.NewMachine(shard, nil)).View()
	defer view.Close()
	for _, fault := range raftshard.Check(view, shard) {
		t.Error(fault.Text)
	}
}
