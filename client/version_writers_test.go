package client

import (
	"slices"
	"testing"

	"eggsfs/eggs"
)

// TestWriterOfErasedWriteback: undelete took such a version for the file before its last writer.
func TestWriterOfErasedWriteback(t *testing.T) {
	current := &Attr{ID: 4}
	current.Versioning.FirstOfOpen = 2
	versions := []Version{
		{Target: 1, From: 10, To: 20, Attr: &Attr{ID: 1}},
		{Target: 3, From: 20, To: 30, Erased: true, interim: true},
		{Target: 4, From: 30, Attr: current},
	}
	if got, want := writersOf(versions), []eggs.InodeID{1, 2, 2}; !slices.Equal(got, want) {
		t.Errorf("the writers are %v, want %v", got, want)
	}
}
