package vfs

import (
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// recordingKernel lists the directories whose times were invalidated.
type recordingKernel struct {
	noKernel
	invalidated []eggs.InodeID
}

func (k *recordingKernel) InvalidateTimes(dir eggs.InodeID) {
	k.invalidated = append(k.invalidated, dir)
}

// TestPublishInvalidatesDirectory: a close changes the times of the file's directory. The kernel went on showing those
// that it had cached while the file was open, so they changed up to a second after the close.
func TestPublishInvalidatesDirectory(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		k := &recordingKernel{}
		m.kernel = k
		m.closeFile(m.open("f", unix.O_WRONLY))
		if !slices.Contains(k.invalidated, eggs.Root) {
			t.Errorf("the invalidated nodes are %v, want the directory among them", k.invalidated)
		}
	})
}

// TestFailedRenameReleasesName: RENAME_NOREPLACE of a new file fails after it has reserved the new name. That name
// stayed taken, and the file could no longer replace anything under its old one.
func TestFailedRenameReleasesName(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.put("a", 0, 0, "old")
		h := m.open("tmp", unix.O_WRONLY)
		m.writeAt(h, 0, "new")
		m.ok(m.Rename(m.ctx, Caller{}, eggs.Root, "tmp", eggs.Root, "a", 0))
		m.once("Unlink", func() error { return eggs.Timeout })
		m.fails("rename", m.renameNoReplace("a", "b"), eggs.Timeout)
		m.closeFile(m.second().open("b", toReserve))
		m.closeFile(h)
		m.published("a", "new")
	})
}
