package client

import (
	"context"
	"testing"

	"eggsfs/eggs"
)

// dangling is a layer with an entry whose target is gone.
type dangling struct {
	metadata
	entry Entry
}

func (d dangling) lookupName(context.Context, eggs.InodeID, string) (Entry, error) {
	return d.entry, nil
}
func (dangling) stat(context.Context, eggs.InodeID) (Attr, error) { return Attr{}, eggs.NotExist }

// TestLookupDuringStalledRename: a name that a rename takes over is never absent, even if the collector has deleted the
// directory that had it.
func TestLookupDuringStalledRename(t *testing.T) {
	for locked, want := range map[bool]eggs.Kind{true: eggs.Locked, false: eggs.NotExist} {
		n := namespace{dangling{entry: Entry{Name: "b", Target: eggs.Root + 1, locked: locked}}}
		if _, err := n.lookup(t.Context(), eggs.Root, "b"); eggs.KindOf(err) != want {
			t.Errorf("locked %v: %v, want %v", locked, err, want)
		}
	}
}
