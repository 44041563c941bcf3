package raftlog

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"

	"eggsfs/internal/testing/require"
)

// Frames of any size are encoded in aligned memory. Otherwise the journal would silently use the page cache.
func TestJournalBufferIsAligned(t *testing.T) {
	var j journal
	for _, size := range []int64{journalPage, 3 * journalPage, journalPage, 100 * journalPage} {
		b := j.buffer(size)
		if len(b) != 0 || int64(cap(b)) < size || uintptr(unsafe.Pointer(unsafe.SliceData(b)))%journalPage != 0 {
			t.Errorf("for %d bytes: %d of %d at %p", size, len(b), cap(b), b)
		}
	}
}

// A write that the file system refuses to do directly goes through the page cache.
func TestWritePagesFallsBack(t *testing.T) {
	path := filepath.Join(t.TempDir(), "1.seg")
	file, err := vfs.Default.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	defer file.Close()
	s := &segment{file: file}
	page := append(new(journal).buffer(journalPage), bytes.Repeat([]byte("p"), journalPage)...)
	require.NoError(t, s.writePages(page, 0))
	require.NoError(t, s.writePages([]byte("less than a block"), journalPage))
	got, err := os.ReadFile(path)
	require.NoError(t, err)
	if string(got) != string(page)+"less than a block" {
		t.Errorf("the file has %d bytes, or others than were written", len(got))
	}
}
