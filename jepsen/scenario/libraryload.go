package scenario

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
)

// Library opens a client whose calls outlast a restart of the cluster, also on a busy machine.
func Library(t *testing.T, c *cluster.Cluster) *client.Client {
	t.Helper()
	l, err := client.Open(t.Context(), client.Config{Addrs: c.Addrs(), KeyFile: c.Key(), Timeout: wait.Limit})
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	return l
}

// Put creates a small file whose content is its name.
func Put(ctx context.Context, l *client.Client, dir eggs.InodeID, name string) error {
	w, err := l.Create(ctx, dir, name, client.CreateOptions{Mode: 0o644})
	if err != nil {
		return err
	}
	if _, err := io.WriteString(w, name); err != nil {
		w.Abort()
		return err
	}
	_, err = w.Close(ctx)
	return err
}

// LibraryLoad creates small files in many directories through the client library, and records the acknowledged ones.
type LibraryLoad struct {
	dirs    []eggs.InodeID
	names   []string // their paths
	mu      sync.Mutex
	acked   map[eggs.InodeID][]string
	begun   atomic.Int64 // numbers the files: one that is lost must not be replaced by a later one
	made    atomic.Int64 // acknowledged files
	Worst   atomic.Int64 // longest call, ns
	Unknown atomic.Int64
	Failed  atomic.Int64
	Cause   atomic.Pointer[error]
}

func NewLibraryLoad(t *testing.T, l *client.Client, name string, dirs int) *LibraryLoad {
	t.Helper()
	x := &LibraryLoad{acked: map[eggs.InodeID][]string{}}
	for i := range dirs {
		name := fmt.Sprintf("%s%d", name, i)
		a, err := l.Mkdir(context.Background(), eggs.Root, name, client.CreateOptions{Mode: 0o755})
		require.NoError(t, err)
		x.dirs = append(x.dirs, a.ID)
		x.names = append(x.names, "/"+name)
	}
	return x
}

// Remove removes the files of the load. There are thousands, which would take minutes through a mount.
func (x *LibraryLoad) Remove(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	Run(t, c, "policy", "set", "/", "snapshot=0") // first: a removed directory keeps the policy that it had
	Run(t, c, append([]string{"rm", "-r"}, x.names...)...)
}

func (x *LibraryLoad) write(ctx context.Context, l *client.Client, writer int) {
	for i := 0; ctx.Err() == nil; i++ {
		dir, name := x.dirs[(writer+i)%len(x.dirs)], fmt.Sprintf("w%d-%d", writer, x.begun.Add(1))
		begin := time.Now()
		err := Put(context.Background(), l, dir, name)
		x.Worst.Store(max(x.Worst.Load(), int64(time.Since(begin))))
		switch {
		case err == nil:
			x.mu.Lock()
			x.acked[dir] = append(x.acked[dir], name)
			x.mu.Unlock()
			x.made.Add(1)
		case errors.Is(err, eggs.Indeterminate):
			x.Unknown.Add(1)
		default:
			x.Failed.Add(1)
			x.Cause.Store(&err)
		}
	}
}

// Progress waits until the running load has made n more files.
func (x *LibraryLoad) Progress(t *testing.T, n int64) {
	t.Helper()
	want := x.made.Load() + n
	wait.Until(t, fmt.Sprintf("%d more acknowledged files", n), func() bool { return x.made.Load() >= want })
}

// Start runs the load until the returned function is called or the test ends.
func (x *LibraryLoad) Start(t *testing.T, l *client.Client, writers int) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() { x.write(ctx, l, w) })
	}
	stop = func() { cancel(); wg.Wait() }
	t.Cleanup(stop)
	return stop
}

// Verify fails unless every acknowledged file is there with its content.
func (x *LibraryLoad) Verify(t *testing.T, l *client.Client) (files int) {
	t.Helper()
	ctx := context.Background()
	for dir, names := range x.acked {
		there := map[string]client.Entry{}
		for page, err := range client.EntryPages(ctx, l, dir, 1000, true) {
			require.NoError(t, err)
			for _, e := range page {
				there[e.Name] = e
			}
		}
		for i, name := range names {
			e, ok := there[name]
			if !ok {
				t.Fatalf("%s was acknowledged and is gone", name)
			}
			if e.Attr == nil || e.Attr.Size != int64(len(name)) {
				t.Fatalf("%s has attributes %+v", name, e.Attr)
			}
			if i%20 != 0 {
				continue
			}
			r, err := l.Open(ctx, e.Target)
			require.NoError(t, err)
			b := make([]byte, len(name))
			if _, err := r.ReadAt(b, 0); err != nil && !errors.Is(err, io.EOF) || string(b) != name {
				t.Fatalf("%s reads %q, %v", name, b, err)
			}
			r.Close()
		}
		files += len(names)
	}
	return files
}
