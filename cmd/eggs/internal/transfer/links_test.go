package transfer

import (
	"testing"

	"eggsfs/internal/maintenance/fsnode"
)

// TestClaimOutlivesGroup: two linked files of equal size and time had exchanged a name. When the first was done, the
// second took the same file of the destination as its copy, and all four names became one file.
func TestClaimOutlivesGroup(t *testing.T) {
	var table linkTable
	linked := func(inode uint64) *fsnode.Attrs { return &fsnode.Attrs{ID: fsnode.FileID{Inode: inode}, Links: 2} }
	first, second, have := linked(1), linked(2), linked(3)
	_, leave := table.enter(first, "x")
	if !table.claim(have, first) {
		t.Fatal("the first group cannot keep the file")
	}
	leave()
	_, leave = table.enter(first, "y2")
	leave()
	_, leave = table.enter(second, "x2")
	defer leave()
	if table.claim(have, second) {
		t.Error("both groups keep the same file")
	}
}
