package fsck_test

import (
	"bytes"
	"encoding/binary"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
)

// damageSpans makes the records of a file's spans unreadable in the store of the node, which must have ended.
func (w *world) damageSpans(file eggs.InodeID) (n int) {
	w.Helper()
	db, err := pebble.Open(filepath.Join(w.data, "state"), &pebble.Options{
		DisableWAL: true, ErrorIfNotExists: true, Logger: quiet{w},
	})
	w.must(err)
	g, id := file.Shard().Group(), uint64(file)
	prefix := []byte{byte(g >> 8), byte(g), 1, 'p'} // as statestore and raftshard have their keys
	prefix = binary.BigEndian.AppendUint64(prefix, id)
	all, err := db.NewIter(nil)
	w.must(err)
	for ok := all.SeekGE(prefix); ok && bytes.HasPrefix(all.Key(), prefix); ok = all.Next() {
		w.must(db.Set(all.Key(), []byte{0xff}, pebble.NoSync))
		n++
	}
	w.must(all.Close())
	w.must(db.Flush())
	w.must(db.Close())
	return n
}

type quiet struct{ *world }

func (quiet) Infof(string, ...any)  {}
func (quiet) Errorf(string, ...any) {}

// TestDamagedSpan: blocks of a span whose record can't be read are in no file that the check sees. They are not called
// leaked, and repair leaves them on their disks. Guard: a shard says when it can't list all its blocks.
func TestDamagedSpan(t *testing.T) {
	needs.Time(t)
	w := start(t)
	file := w.file(w.mkdir(eggs.Root, "d"), "x", 60_000)
	w.stop()
	if n := w.damageSpans(file); n != 1 {
		t.Fatalf("%d spans", n)
	}
	before := len(w.blockFiles())
	w.open()
	r := w.check(true)
	if got := faults(r); len(got) == 0 || strings.Contains(strings.Join(got, ""), "leaked") {
		t.Errorf("faults: %v", got)
	}
	if len(r.Unchecked) != 1 || !strings.Contains(r.Unchecked[0], "can't be read") {
		t.Errorf("unchecked: %q", r.Unchecked)
	}
	if n := len(w.blockFiles()); n != before {
		t.Errorf("of %d blocks %d are left", before, n)
	}
}
