package statestore

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// A table that no entry reads is damaged, and a compaction meets it. The store tried again forever, and some
// flushes later all groups of the node stood still.
func TestCompactionMeetsDamage(t *testing.T) {
	dir := t.TempDir()
	fatal := make(chan error, 100)
	s, err := Open(dir, Options{
		Retry: time.Millisecond, Fatal: func(err error) {
			select {
			case fatal <- err:
			default:
			}
		},
	})
	require.NoError(t, err)
	defer s.Close()
	g := openTestGroup(t, s, 3)
	flush := func() {
		t.Helper()
		require.NoError(t, s.Flush())
	}
	g.ApplyBatch(putLogs(1, 4000))
	flush()
	g.ApplyBatch(putLogs(4001, 8000)) // before the damage, since these entries read the table
	tables, _ := filepath.Glob(filepath.Join(dir, "*.sst"))
	if len(tables) != 1 {
		t.Fatal(tables)
	}
	good, err := os.ReadFile(tables[0])
	require.NoError(t, err)
	b := bytes.Clone(good)
	for at := len(b) / 8; at < len(b)/2; at += 500 {
		b[at] ^= 0x55
	}
	table, err := os.OpenFile(tables[0], os.O_WRONLY, 0) // not truncated: Pebble reads new tables in the background
	require.NoError(t, err)
	defer table.Close()
	_, err = table.WriteAt(b, 0)
	require.NoError(t, err)
	flush()
	compacted := make(chan error, 1)
	go func() { compacted <- s.db.Compact(t.Context(), []byte{0}, []byte{0xff}, false) }()
	defer func() { // the compaction is tried again for as long as the process lives
		if _, err := table.WriteAt(good, 0); err != nil {
			t.Error(err)
		}
		<-compacted
	}()
	select {
	case err := <-fatal:
		if !errors.Is(err, eggs.Corrupt) || !strings.Contains(err.Error(), dir) {
			t.Fatal(err)
		}
	case <-time.After(time.Minute):
		t.Fatal("Fatal was not called")
	}
}

// Pebble reports fatal errors only as text. A full disk is to be called one: it is nobody's damage.
func TestFatalOfFullDisk(t *testing.T) {
	fatal := make(chan error, 1)
	s := openTestStore(t, Options{Fatal: func(err error) { fatal <- err }})
	defer s.Close()
	go pebbleLogger{s}.Fatalf("MANIFEST flush failed: %v", &os.PathError{Op: "write", Path: "x", Err: syscall.ENOSPC})
	if err := <-fatal; eggs.KindOf(err) != eggs.NoSpace || !strings.Contains(err.Error(), "MANIFEST") {
		t.Fatal(err)
	}
}

// The store calls its listener with the mutex that each read needs. While a disk was full, reads of memory waited
// there for the next try. The next table waits instead.
func TestFailedFlushBlocksNoReader(t *testing.T) {
	s := openTestStore(t, Options{Retry: time.Hour})
	defer s.Close()
	told := make(chan struct{})
	go func() {
		s.listener().BackgroundError(syscall.ENOSPC)
		close(told)
	}()
	select {
	case <-told:
	case <-time.After(time.Minute):
		t.Fatal("the listener waits")
	}
	next := time.Now().Add(50 * time.Millisecond)
	s.work.after.Store(next.UnixNano())
	f, err := delayedFS{s.fs, &s.work}.Create("1.sst", vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	f.Close()
	if time.Now().Before(next) {
		t.Fatal("the next table was begun at once")
	}
}
