package client_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// writeBehindTest has a write-behind client with a directory to itself, and a second client.
type writeBehindTest struct {
	*testing.T
	w         *memcluster.World
	wb, other *client.Client
	dir       eggs.InodeID
}

func newWriteBehindTest(t *testing.T) *writeBehindTest {
	return newWriteBehindTestOn(t, memcluster.New(t, memcluster.Config{Network: inMemory(t)}))
}

func newWriteBehindTestOn(t *testing.T, w *memcluster.World) *writeBehindTest {
	x := &writeBehindTest{T: t, w: w, other: w.ClientWith(client.Options{Lease: true})}
	x.wb = w.ClientWith(client.Options{Lease: true, WriteBehind: true, Timeout: 5 * time.Second})
	x.dir = mkdir(t, x.wb, eggs.Root, "dir")
	return x
}

func (x *writeBehindTest) ok(err error) {
	x.Helper()
	require.NoError(x, err)
}

// put creates a small file.
func (x *writeBehindTest) put(name string) eggs.InodeID {
	x.Helper()
	return put(x.T, x.wb, x.dir, name, []byte(name))
}

// wantDeferred checks how many changes were acknowledged before they were sent, and that none was lost.
func (x *writeBehindTest) wantDeferred(want uint64) {
	x.Helper()
	if n, lost := x.wb.Deferred(); n != want || lost != 0 {
		x.Fatalf("%d changes were acknowledged before they were sent, not %d; %d are lost", n, want, lost)
	}
}

// count returns err, or an error unless n is want.
func (x *writeBehindTest) count(want, n int, err error) error {
	if err == nil && n != want {
		return fmt.Errorf("there are %d, not %d", n, want)
	}
	return err
}

// hold withholds the replies to changes of shards until release is called.
func (x *writeBehindTest) hold() (release func()) {
	x.w.Hang(wire.MethodShard, 1000)
	return x.w.Calm
}

// TestWriteBehind: changes of names and attributes right after a create are visible to this client and to others.
func TestWriteBehind(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		kept, moved, removed := x.put("kept"), x.put("moved"), x.put("removed")
		mode, then := uint32(0o600), eggs.Time(77)
		a, err := x.wb.SetAttr(bg, kept, client.SetAttr{Mode: &mode, Mtime: &then})
		x.ok(err)
		x.ok(x.wb.Rename(bg, x.dir, "moved", x.dir, "new", false))
		x.ok(x.wb.Unlink(bg, x.dir, "removed", removed))
		x.put("temporary")
		x.ok(x.wb.Rename(bg, x.dir, "temporary", x.dir, "kept too", false))
		x.put("newer")
		x.ok(x.wb.Rename(bg, x.dir, "newer", x.dir, "kept too", false))
		x.ok(x.wb.Unlink(bg, x.dir, "kept too", 0))
		x.wantDeferred(10) // SetAttr was merged into the create
		for _, c := range []*client.Client{x.wb, x.other} {
			list, _, _, err := c.ReadDir(bg, x.dir, 0, 10, true)
			x.ok(err)
			found := map[string]client.Entry{}
			for _, e := range list {
				found[e.Name] = e
			}
			if len(found) != 2 || found["new"].Target != moved || found["kept"].Target != kept {
				t.Fatalf("the directory has %v", list)
			}
			if got := found["kept"].Attr; got.Mode != mode || got.Mtime != then || got.Ctime != a.Ctime || got.Size != 4 {
				t.Fatalf("the file has %+v, and the program was told %+v", got, a)
			}
			data, err := contentOf(c, kept)
			if x.ok(err); string(data) != "kept" {
				t.Fatalf("the file has %q", data)
			}
		}
	})
}

// TestBatchSharesRequest: the changes of a batch take one commit, also those that depend on each other.
func TestBatchSharesRequest(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		old, removed := x.put("old"), x.put("removed")
		x.ok(x.wb.Sync(bg))
		before := x.w.Count(wire.MethodShard)
		_, err := x.wb.SetAttr(bg, old, client.SetAttr{Mode: new(uint32(0o600))})
		x.ok(err)
		x.ok(x.wb.Rename(bg, x.dir, "old", x.dir, "renamed", false))
		x.put("old")
		x.ok(x.wb.Unlink(bg, x.dir, "removed", removed))
		_, err = x.wb.SetAttr(bg, x.dir, client.SetAttr{Mtime: new(eggs.Time(77))})
		x.ok(err)
		x.ok(x.wb.Sync(bg))
		if n := x.w.Count(wire.MethodShard) - before; n != 1 {
			t.Errorf("five changes took %d commits", n)
		}
		for _, c := range []*client.Client{x.wb, x.other} {
			wantTree(t, c, x.dir, "old=old\nrenamed=old")
			file, err := c.Stat(bg, old)
			x.ok(err)
			dir, err := c.Stat(bg, x.dir)
			if x.ok(err); file.Mode != 0o600 || dir.Mtime != 77 {
				t.Errorf("the file has the mode %o, and the directory the time %d", file.Mode, dir.Mtime)
			}
		}
	})
}

// TestPendingAttributes: consecutive changes of attributes all take effect, those of a directory after the changes of
// its entries.
func TestPendingAttributes(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		x.put("file")
		x.ok(x.wb.Sync(bg))
		mode, uid, gid, then := uint32(0o700), uint32(7), uint32(8), eggs.Time(77)
		idle := x.w.Count(wire.MethodShard)
		release := x.hold()
		x.put("in flight")
		wait.Until(t, "the first batch is sent", func() bool { return x.w.Count(wire.MethodShard) > idle })
		x.put("another")
		for _, s := range []client.SetAttr{{Mode: &mode}, {UID: &uid}, {GID: &gid}, {Mtime: &then}} {
			_, err := x.wb.SetAttr(bg, x.dir, s)
			x.ok(err)
		}
		x.wantDeferred(4) // the four are merged
		release()
		a, err := x.other.Stat(bg, x.dir)
		if x.ok(err); a.Mode != mode || a.UID != uid || a.GID != gid || a.Mtime != then {
			t.Fatalf("the directory has %+v", a)
		}
	})
}

// TestBatchOrder: a batch is sent when the previous one is committed, so that a crash can tear only the last one.
func TestBatchOrder(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		x.put("file")
		x.ok(x.wb.Sync(bg))
		idle := x.w.Count(wire.MethodShard)
		release := x.hold()
		sent := time.Now() // not later than the first batch is sent
		x.put("first batch")
		wait.Until(t, "the first batch is sent", func() bool { return x.w.Count(wire.MethodShard) > idle })
		before := x.w.Count(wire.MethodShard)
		x.put("second batch")
		time.Sleep(2 * client.BatchDelay)
		if n := x.w.Count(wire.MethodShard); n != before && time.Since(sent) < client.OverdueAfter/2 {
			t.Errorf("%d requests left before the first batch was committed", n-before)
		}
		release()
		x.ok(x.wb.Sync(bg))
	})
}

// TestPendingChangesAreAwaited: whatever depends on a pending change waits until it is committed: another client, Sync
// and Close.
func TestPendingChangesAreAwaited(t *testing.T) {
	needs.Time(t)
	for what, ask := range map[string]func(x *writeBehindTest) error{
		"another client's look-up": func(x *writeBehindTest) error {
			_, err := x.other.Lookup(bg, x.dir, "file")
			return err
		},
		"another client's query about the inode": func(x *writeBehindTest) error {
			_, err := x.other.Stat(bg, x.put("again"))
			return err
		},
		"another client that reads the file": func(x *writeBehindTest) error {
			r, err := x.other.Open(bg, x.put("again"))
			if err == nil {
				err = r.Close()
			}
			return err
		},
		"another client's change of the inode": func(x *writeBehindTest) error {
			return x.other.SetXattr(bg, x.put("again"), "user.a", nil, false, false)
		},
		"another client's listing": func(x *writeBehindTest) error {
			list, _, _, err := x.other.ReadDir(bg, x.dir, 0, 10, true)
			return x.count(1, len(list), err)
		},
		"a listing of the latest snapshot": func(x *writeBehindTest) error {
			now := eggs.TimeOf(time.Now().Add(time.Minute)) // whatever the cluster's clock says
			list, _, _, err := x.other.At(now).ReadDir(bg, x.dir, 0, 10, true)
			return x.count(1, len(list), err)
		},
		"a read of a whole shard": func(x *writeBehindTest) error { return x.w.Shard(x.dir.Shard()).FlushHolders(bg) },
		"undelete": func(x *writeBehindTest) error {
			versions, err := x.other.Versions(bg, x.dir, "file")
			return x.count(2, len(versions), err)
		},
		"this client's own undelete": func(x *writeBehindTest) error {
			versions, err := x.wb.Versions(bg, x.dir, "file")
			return x.count(2, len(versions), err)
		},
		"rmdir": func(x *writeBehindTest) error {
			if err := x.other.Rmdir(bg, eggs.Root, "dir"); !errors.Is(err, eggs.NotEmpty) {
				return fmt.Errorf("rmdir of a directory with a file: %w", err)
			}
			return nil
		},
		"Sync":  func(x *writeBehindTest) error { return x.wb.Sync(bg) },
		"Close": func(x *writeBehindTest) error { return x.wb.Close() },
	} {
		t.Run(what, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				x := newWriteBehindTest(t)
				x.put("file")
				x.ok(x.wb.Sync(bg))
				release := x.hold()
				x.put("file")
				done := make(chan error, 1)
				go func() { done <- ask(x) }()
				select {
				case err := <-done:
					t.Fatalf("it did not wait: %v", err)
				case <-time.After(50 * time.Millisecond):
				}
				release()
				x.ok(<-done)
				_, err := x.other.Lookup(bg, x.dir, "file")
				x.ok(err)
			})
		})
	}
}

// TestPendingLinkOfLargeFile: the cluster has a file's content, but its link is pending. A read, stat or change by its
// id waits for the link.
func TestPendingLinkOfLargeFile(t *testing.T) {
	const size = 300_000 // two spans: the upload of one span would be pending, too
	for what, ask := range map[string]func(*client.Client, eggs.InodeID) error{
		"read": func(c *client.Client, id eggs.InodeID) error {
			got, err := contentOf(c, id)
			if err == nil && len(got) != size {
				return fmt.Errorf("it has %d bytes", len(got))
			}
			return err
		},
		"stat": func(c *client.Client, id eggs.InodeID) error {
			a, err := c.Stat(bg, id)
			if err == nil && a.Transient {
				return errors.New("it is said to be unfinished")
			}
			return err
		},
		"change": func(c *client.Client, id eggs.InodeID) error {
			return c.SetXattr(bg, id, "user.a", nil, false, false)
		},
	} {
		t.Run(what, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				w := memcluster.New(t, memcluster.Config{Disks: 4, Network: inMemory(t)})
				wb, other := w.ClientWith(client.Options{Lease: true, WriteBehind: true}), w.ClientWith(client.Options{Lease: true})
				x := &writeBehindTest{T: t, w: w, wb: wb, other: other}
				x.ok(other.SetPolicy(bg, eggs.Root, policies(4, 10_000, 32<<10), 0))
				dir := mkdir(t, wb, eggs.Root, "dir")
				for n := range 10 {
					id := put(t, wb, dir, fmt.Sprint(n), content(size))
					x.ok(ask(other, id))
				}
				x.wantDeferred(10)
			})
		})
	}
}

// TestPendingNameIsReused: programs create a lock file, rename or remove it, and create it again at once. Their own
// pending use of the name is not a conflict.
func TestPendingNameIsReused(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		for what, free := range map[string]func() error{
			"unlink": func() error { return x.wb.Unlink(bg, x.dir, "lock", 0) },
			"rename": func() error { return x.wb.Rename(bg, x.dir, "lock", x.dir, "file", false) },
		} {
			x.ok(x.wb.Sync(bg))
			x.put("lock")
			x.ok(x.wb.Sync(bg))
			x.ok(free())
			w, err := x.wb.Create(bg, x.dir, "lock", client.CreateOptions{Mode: 0o644, Exclusive: true})
			x.ok(err)
			if _, err := w.Close(bg); err != nil {
				t.Errorf("after %s: %v", what, err)
			}
			x.ok(x.wb.Unlink(bg, x.dir, "lock", 0))
		}
	})
}

// TestLostChangeIsReported: an acknowledged change that cannot be committed fails the next Sync, once.
func TestLostChangeIsReported(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		x.put("file")
		x.ok(x.wb.Sync(bg))
		x.wb.CutLeases() // so it gets no recalls
		x.put("name")
		x.w.Refuse(wire.MethodShard, 1, eggs.E("test", eggs.Conflict, "somebody else has the name"))
		err := x.wb.Sync(bg)
		if !errors.Is(err, eggs.IO) {
			t.Fatalf("Sync: %v", err)
		}
		x.ok(x.wb.Sync(bg))
	})
}

// TestPendingChangesAreBounded: when the cluster commits nothing, programs wait, and memory does not grow.
func TestPendingChangesAreBounded(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		x.put("first")
		x.ok(x.wb.Sync(bg))
		release := x.hold()
		defer release()
		ctx, cancel := context.WithTimeout(bg, 2*time.Second)
		defer cancel()
		for i := range 100_000 {
			w, err := x.wb.Create(ctx, x.dir, fmt.Sprint(i), client.CreateOptions{})
			if err == nil {
				_, err = w.Close(ctx)
			}
			if err != nil {
				return
			}
		}
		t.Fatal("100,000 files were made while the cluster did not answer")
	})
}
