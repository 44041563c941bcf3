package client_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand"
	"testing"
	"time"

	"pgregory.net/rapid"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

var bg = context.Background()

// put creates a file with content.
func put(t testing.TB, c client.API, dir eggs.InodeID, name string, content []byte) eggs.InodeID {
	t.Helper()
	w, err := c.Create(bg, dir, name, client.CreateOptions{Mode: 0o644})
	must(t, err)
	mustWrite(t, w, content)
	mustClose(t, w)
	return w.ID()
}

// get reads a whole file.
func get(t testing.TB, c client.API, id eggs.InodeID) []byte {
	t.Helper()
	b, err := contentOf(c, id)
	must(t, err)
	return b
}

func contentOf(c client.API, id eggs.InodeID) ([]byte, error) {
	r, err := c.Open(bg, id)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	b := make([]byte, r.Size())
	_, err = r.ReadAt(b, 0)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return b, err
}

func mkdir(t testing.TB, c client.API, dir eggs.InodeID, name string) eggs.InodeID {
	t.Helper()
	return memcluster.Mkdir(t, c, dir, name)
}

func wantKind(t testing.TB, err error, k eggs.Kind) {
	t.Helper()
	if eggs.KindOf(err) != k || err == nil {
		t.Fatalf("got %v (%v), want %v", err, eggs.KindOf(err), k)
	}
}

// content returns n bytes without a pattern.
func content(n int) []byte {
	b := make([]byte, n)
	rand.New(rand.NewSource(int64(n))).Read(b)
	return b
}

// newCluster returns a cluster in memory and a client of it.
func newCluster(t testing.TB, cfg memcluster.Config) (*memcluster.World, *client.Client) {
	w := memcluster.New(t, cfg)
	return w, w.Client()
}

// smallSpans is a cluster whose files are cut into small spans, so that little data exercises all paths: spans of 256
// KiB, 4+2, two stripes.
func smallSpans(t testing.TB, cfg memcluster.Config) (*memcluster.World, *client.Client) {
	w, c := newCluster(t, cfg)
	must(t, c.SetPolicy(bg, eggs.Root, policies(4, 10_000, 32<<10), 0))
	return w, c
}

// leadAll makes a node the leader of every group.
func leadAll(w *memcluster.World, node int) {
	for g := range eggs.Groups {
		w.Lead(eggs.GroupID(g), node)
	}
}

func collectAll(t testing.TB, c *client.Client) {
	t.Helper()
	_, err := gc.NewCollector(gc.Config{Client: c}).CollectAll(bg)
	must(t, err)
}

// inMemory returns the network of a test in a bubble. Tests of leases, of write-behind and of request counts run in
// one: on the real clock a busy machine lets leases lapse, and makes the client hedge and retry.
func inMemory(t *testing.T) wire.Network { return memnet.New(seed.Get(t)).Host("127.0.0.1") }

// must fails the test if err is not nil. t may be a *rapid.T.
func must(t rapid.TB, err error) {
	t.Helper()
	require.NoError(t, err)
}

func mustWrite(t testing.TB, w client.Writer, p []byte) {
	t.Helper()
	_, err := w.Write(p)
	must(t, err)
}

func mustClose(t testing.TB, w client.Writer) {
	t.Helper()
	_, err := w.Close(bg)
	must(t, err)
}

func wantContent(t testing.TB, c client.API, id eggs.InodeID, want []byte) {
	t.Helper()
	if got := get(t, c, id); !bytes.Equal(got, want) {
		t.Fatalf("the content differs: read %d bytes, wrote %d", len(got), len(want))
	}
}

func wantTree(t testing.TB, c client.API, dir eggs.InodeID, want string) {
	t.Helper()
	if got := tree(t, c, dir, ""); got != want {
		t.Fatalf("got\n%s", got)
	}
}

// noTimeout is less than the client's shortest timeout for a peer, the initial hedge delay.
const noTimeout = 400 * time.Millisecond

// within returns a function that fails the test if it is called more than limit from now. In a bubble that shows that
// the operations in between did not wait for a timeout.
func within(t *testing.T, limit time.Duration) (check func()) {
	start := time.Now()
	return func() {
		t.Helper()
		if took := time.Since(start); took > limit {
			t.Errorf("it took %v, want at most %v", took, limit)
		}
	}
}
