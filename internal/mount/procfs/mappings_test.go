package procfs

import (
	"math"
	"os"
	"testing"
)

// TestMappedInodesOfHiddenProcess: a process of another pid namespace counted as one without mappings, so that its
// unlock did not write them back.
func TestMappedInodesOfHiddenProcess(t *testing.T) {
	const hidden, exited = 0, math.MaxInt32
	for pid, want := range map[uint32]bool{hidden: false, exited: true, uint32(os.Getpid()): true} {
		if known := mappedInodes(pid, 0, 0, false) != nil; known != want {
			t.Errorf("the mappings of process %d are known: %v; want %v", pid, known, want)
		}
	}
}
