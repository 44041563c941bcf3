package fuse

import "testing"

// TestTinyCaches: no bounded cache decides correctness. It repeats the tests that use the caches on mounts where each
// has one entry, which testMount.mount derives from the name of the test.
func TestTinyCaches(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	runAsSubtests(t, []func(*testing.T){
		TestBoundFileFollows, TestBoundFileIsNeverOld, TestFailedLookupKeepsMounts, TestStalePathsAreWalkedAgain,
		TestLinks, TestLinkOpenFile, TestLinksShareLocks, TestLinkUsage, TestLinkedElsewhereWhileWritten,
		TestACLScript, TestACLAfterRenameElsewhere, TestACLAfterChownElsewhere, TestACLOfOpenFileChangesElsewhere,
		TestDirectoryTimesAfterClose, TestChangesOfDirectoriesAreSeen, TestNamedSnapshots, TestSnapshotPermissions,
	})
}
