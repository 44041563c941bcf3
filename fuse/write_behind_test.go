package fuse

import (
	"path"
	"reflect"
	"runtime"
	"strings"
	"testing"
)

// TestWriteBehind repeats the tests of writing, closing, renaming and removing on mounts with write-behind, which
// newFixture derives from the name of the test. Their assertions hold there too, since another mount waits for the
// pending changes before it reads.
func TestWriteBehind(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	tests := []func(*testing.T){
		TestFinishedFilesDoNotChange, TestByNameBeforeClose, TestUnlinkedBeforeClose, TestExclusive,
		TestOverwriteIsAtomic, TestErrorsAreReported, TestRenameBeforeClose, TestTruncateThroughProc,
		TestReservedNameReplaced, TestUnmountDoesNotPublish, TestMoveWhileWriting, TestExclusiveNameIsGivenBack,
		TestChangesReachTheNextVersion, TestTruncateWhatHasNoName, TestOwnChangesAreSeen, TestOwnRewriteIsSeen,
		TestTruncateBeforeWriting, TestChangesOfDirectoriesAreSeen, TestRequestsOfACreate, TestExchange,
		TestRemovalRequests, TestExclusiveNameSurvivesFsync, TestRenameNoReplaceOfOpenFiles, TestSyncedBytesSurvive,
		TestSynchronousWriteAfterTruncate, TestAttrOfReplacedFile, TestRotated, TestRemovedElsewhere,
		TestRenamedElsewhere, TestMovedElsewhere, TestAttributesElsewhere, TestConflict, TestSyncPublishes,
		TestShutdownSavesOpenFiles, TestShutdownPublishesAcknowledgedContent,
		TestShellHabits, TestPosix, TestVisibleAtClose, TestAnyHabitWhileCreating,
		TestKilledWriterLeavesAnUnfinishedFile, TestOverwriteWhileOthersUseTheName, TestThereAfterCloseWhileForking,
		TestListedWhilePublished, TestReaddirWhileNamesComeAndGo, TestAppendBoth, TestAppendConflict,
		TestLocksAreByName, TestRandomFiles, TestRandomChanges, TestWritesAfterPublish,
		TestKilledWriterLeavesNoName, TestMmap, TestSyncAfterMove, TestEmptyFilesAreFilled, TestPermissions,
		TestChangeInPlace, TestACLScript, TestRandomACLs, TestDirectoryTimesAfterClose, TestCreateKeepsDirectoryCached,
	}
	runAsSubtests(t, tests)
}

func runAsSubtests(t *testing.T, tests []func(*testing.T)) {
	for _, test := range tests {
		name := path.Ext(runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name())
		t.Run(strings.TrimPrefix(name, ".Test"), test)
	}
}
