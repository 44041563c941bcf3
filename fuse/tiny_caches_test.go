package fuse

import (
	"testing"

	"eggsfs/internal/lru/capacity"
)

// TestTinyCaches: no bounded cache decides correctness. It repeats the tests that use the caches on mounts where each
// has one entry, as have those of their clients.
func TestTinyCaches(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	t.Cleanup(capacity.Minimize())
	runAsSubtests(t, []func(*testing.T){
		TestBoundFileFollows, TestBoundFileIsNeverOld, TestFailedLookupKeepsMounts, TestStalePathsAreWalkedAgain,
		TestLinks, TestLinkOpenFile, TestLinksShareLocks, TestLinkUsage, TestLinkedElsewhereWhileWritten,
		TestACLScript, TestACLAfterRenameElsewhere, TestACLAfterChownElsewhere, TestACLOfOpenFileChangesElsewhere,
		TestDirectoryTimesAfterClose, TestChangesOfDirectoriesAreSeen, TestNamedSnapshots, TestSnapshotPermissions,
		TestReadFromCache, TestWriteWhileReadFromCache, TestWarmChangeable, TestPastNames, TestSnapshotDirectories,
		TestLocksAreByName, TestFailedLookupKeepsMountsOnLinks,
	})
}
