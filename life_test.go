package eggsfs_test

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// TestAbort: an abandoned write leaves nothing, however it ends, and an aborted writer makes no file later.
func TestAbort(t *testing.T) {
	fsys, _ := cluster(t)
	ctx, cancel := context.WithCancel(t.Context())
	for name, give := range map[string]func(w *eggsfs.Writer){
		"Abort":            func(w *eggsfs.Writer) { w.Abort() },
		"the context ends": func(*eggsfs.Writer) { cancel() },
	} {
		w, err := fsys.WithContext(ctx).Create("f")
		must(t, err)
		_, err = io.WriteString(w, "half")
		must(t, err)
		give(w)
		if err := w.Close(); !errors.Is(err, fs.ErrClosed) && !errors.Is(err, context.Canceled) {
			t.Errorf("%s: Close says %v", name, err)
		}
		if _, err := fsys.Stat("f"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: half a file is there: %v", name, err)
		}
		ctx, cancel = context.WithCancel(t.Context())
	}
	cancel()
}

// TestContext: a call that waits for a cluster that does not answer ends with its context, and says so.
func TestContext(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	fsys := eggsfs.New(w.ClientWith(asOpened))
	must(t, fsys.WriteFile("f", make([]byte, 1<<20), 0o644))
	for say, call := range map[string]func(f *eggsfs.FS) error{
		"Stat":   func(f *eggsfs.FS) error { return second(f.Stat("f")) },
		"Mkdir":  func(f *eggsfs.FS) error { return f.Mkdir("d", 0o755) },
		"Remove": func(f *eggsfs.FS) error { return f.Remove("f") },
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		w.Hang(wire.MethodShardQuery, 100)
		w.Hang(wire.MethodCdc, 100)
		err := call(fsys.WithContext(ctx))
		w.Calm()
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: %v", say, err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	file, err := fsys.WithContext(ctx).Open("f")
	must(t, err)
	defer file.Close()
	closed, err := fsys.Open("f")
	must(t, err)
	for _, d := range w.Disks() {
		d.Stall(true)
	}
	time.AfterFunc(20*time.Millisecond, cancel)
	if _, err := io.ReadAll(file); !errors.Is(err, context.Canceled) {
		t.Errorf("Read: %v", err)
	}
	time.AfterFunc(20*time.Millisecond, func() { closed.Close() })
	if _, err := io.ReadAll(closed); !errors.Is(err, fs.ErrClosed) {
		t.Errorf("Read of a file that is closed meanwhile: %v", err)
	}
}

// TestOpenEndsWithContext: a canceled Open reports the cancellation, not an unreachable cluster.
func TestOpenEndsWithContext(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer silent.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if _, err := eggsfs.Open(ctx, silent.Addr().String()); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Open: %v", err)
	}
}

// TestClosed: after Close every call fails at once.
func TestClosed(t *testing.T) {
	fsys, err := eggsfs.Open(t.Context(), address)
	must(t, err)
	w, err := fsys.Create("never")
	must(t, err, fsys.Close(), fsys.Close())
	begin := time.Now()
	if fsys.Mkdir("d", 0o755) == nil || second(fsys.Stat(".")) == nil || w.Close() == nil {
		t.Error("a closed file system works")
	}
	if d := time.Since(begin); d >= client.DefaultTimeout {
		t.Errorf("it took %v to say so", d)
	}
}

// TestDamagedFileExists: a program that re-creates a file when it does not exist must not replace one whose blocks are
// gone: they may come back with their disks.
func TestDamagedFileExists(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	fsys := eggsfs.New(w.ClientWith(asOpened))
	must(t, fsys.WriteFile("f", make([]byte, 1<<20), 0o644))
	for _, d := range w.Disks() {
		d.Fail(eggs.E("blockd.Get", eggs.NotExist, "no such block"))
	}
	if _, err := fsys.ReadFile("f"); err == nil || errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a file whose blocks are gone: %v", err)
	}
}

// TestManyAtOnce: one file system serves many goroutines; of those that want the same exclusive name one gets it.
func TestManyAtOnce(t *testing.T) {
	fsys, _ := cluster(t)
	var won atomic.Int32
	var g errgroup.Group
	for range 16 {
		g.Go(func() error {
			if err := fsys.MkdirAll("a/b/c", 0o755); err != nil {
				return err
			}
			w, err := fsys.CreateExclusive("a/b/c/lock")
			if errors.Is(err, fs.ErrExist) {
				return nil
			}
			if err != nil {
				return err
			}
			won.Add(1)
			return w.Close()
		})
	}
	if err := g.Wait(); err != nil || won.Load() != 1 {
		t.Fatalf("%d have the name, %v", won.Load(), err)
	}
	text := strings.Repeat("0123456789", 1000)
	must(t, fsys.WriteFile("f", []byte(text), 0o644))
	file, err := fsys.Open("f")
	must(t, err)
	defer file.Close()
	var read atomic.Int64
	for range 8 {
		g.Go(func() error {
			for p := make([]byte, 10); ; {
				n, err := file.Read(p)
				read.Add(int64(n))
				if err == io.EOF {
					return nil
				}
				if err != nil || string(p[:n]) != text[:n] {
					return errors.Join(err, errors.New("torn: "+string(p)))
				}
			}
		})
	}
	if err := g.Wait(); err != nil || read.Load() != int64(len(text)) {
		t.Errorf("%d bytes read, %v", read.Load(), err)
	}
}
