package client_test

import (
	"bytes"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestSavedFileOutlivesItsWriter: what was saved of a file that never got its name is there for another client, whole,
// and the writer may continue afterwards.
func TestSavedFileOutlivesItsWriter(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	a, b := w.Client(), w.Client()
	dir := mkdir(t, a, eggs.Root, "d")
	f, err := a.Create(bg, dir, "f", client.CreateOptions{Mode: 0o640})
	must(t, err)
	var want []byte
	for i, size := range []int{10, 1000, 100_000, 0, 5 << 20, 7} { // inline ones and spans of blocks
		part := content(size)
		want = append(want, part...)
		mustWrite(t, f, part)
		if err := f.(client.FileWriter).Save(bg); err != nil {
			t.Fatalf("save %d: %v", i, err)
		}
		back := make([]byte, len(want))
		if _, err := f.ReadAt(back, 0); err != nil || !bytes.Equal(back, want) {
			t.Fatalf("after save %d the writer reads other bytes: %v", i, err)
		}
	}
	var found client.UnfinishedFile
	must(t, b.Unfinished(bg, dir, func(u client.UnfinishedFile) error { found = u; return nil }))
	if found.Path != "/d/f" || found.Size != int64(len(want)) {
		t.Fatalf("listed as %+v", found)
	}
	_, err = b.Finish(bg, found, dir, "back", false)
	must(t, err)
	if _, err := b.Finish(bg, found, dir, "back", false); !errors.Is(err, eggs.Exist) {
		t.Fatalf("a name that is taken: %v", err)
	}
	check := func(name string) {
		t.Helper()
		e, err := b.Lookup(bg, dir, name)
		must(t, err)
		r, err := b.Open(bg, e.Target)
		must(t, err)
		defer r.Close()
		got := make([]byte, len(want))
		_, err = r.ReadAt(got, 0)
		if err != nil || !bytes.Equal(got, want) || r.Size() != int64(len(want)) || e.Attr.Mode != 0o640 {
			t.Fatalf("%s: other bytes, %d of them, mode %o: %v", name, r.Size(), e.Attr.Mode, err)
		}
	}
	check("back")
	mustClose(t, f)
	check("f")
}

// TestKeepAliveAfterSuspension: the time for which a machine is suspended counts towards the next keep-alive. A retained
// file expired within 20 minutes after a suspension that it had survived.
func TestKeepAliveAfterSuspension(t *testing.T) {
	var suspended atomic.Int64
	world := memcluster.New(t, memcluster.Config{})
	c := world.ClientWith(client.Options{Clock: func() time.Duration { return time.Duration(suspended.Load()) }})
	w, err := c.Retain(t.Context(), memcluster.Put(t, c, eggs.Root, "f", 1000))
	require.NoError(t, err)
	defer w.Abort()
	before := world.Count(wire.MethodShard)
	suspended.Store(int64(50 * time.Minute))
	client.KeepWriters(c, time.Now())
	wait.Until(t, "a keep-alive", func() bool { return world.Count(wire.MethodShard) > before })
}
