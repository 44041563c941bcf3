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
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// behindTest has a client that writes behind, in a directory that it has alone, and another client.
type behindTest struct {
	*testing.T
	w           *memcluster.World
	late, other *client.Client
	dir         eggs.InodeID
}

// inMemory returns the network of a test in a bubble. Tests of leases and write-behind run in one: on the real clock a
// busy machine lets leases lapse, and the client then rightly takes other paths than those under test.
func inMemory(t *testing.T) wire.Network { return memnet.New(seed.Get(t)).Host("127.0.0.1") }

func newBehindTest(t *testing.T) *behindTest {
	w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
	x := &behindTest{T: t, w: w, other: w.ClientWith(client.Options{Lease: true})}
	x.late = w.ClientWith(client.Options{Lease: true, WriteBehind: true, Timeout: 5 * time.Second})
	d, err := x.late.Mkdir(bg, eggs.Root, "dir", client.CreateOptions{Mode: 0o755})
	x.ok(err)
	x.dir = d.ID
	return x
}

func (x *behindTest) ok(err error) {
	x.Helper()
	if err != nil {
		x.Fatal(err)
	}
}

// put makes a small file.
func (x *behindTest) put(name string) eggs.InodeID {
	x.Helper()
	w, err := x.late.Create(bg, x.dir, name, client.CreateOptions{Mode: 0o644})
	x.ok(err)
	_, err = w.Write([]byte(name))
	x.ok(err)
	_, err = w.Close(bg)
	x.ok(err)
	return w.ID()
}

// behind fails the test unless so many changes were answered before they were sent, and none lost.
func (x *behindTest) behind(want uint64) {
	x.Helper()
	if n, lost := x.late.Behind(); n != want || lost != 0 {
		x.Fatalf("%d changes were answered before they were sent, not %d; %d are lost", n, want, lost)
	}
}

// count fails unless there are so many.
func (x *behindTest) count(want, n int, err error) error {
	if err == nil && n != want {
		return fmt.Errorf("there are %d, not %d", n, want)
	}
	return err
}

// hold keeps the answers to changes of shards from coming, until the returned function is called.
func (x *behindTest) hold() (release func()) {
	x.w.Hang(wire.MethodShard, 1000)
	return x.w.Calm
}

// TestBehind: a program that changes names and attributes right after it has made files finds all as it left it, and so
// does everybody else.
func TestBehind(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newBehindTest(t)
		kept, moved, removed := x.put("kept"), x.put("moved"), x.put("removed")
		mode, then := uint32(0o600), eggs.Time(77)
		a, err := x.late.SetAttr(bg, kept, client.SetAttr{Mode: &mode, Mtime: &then})
		x.ok(err)
		x.ok(x.late.Rename(bg, x.dir, "moved", x.dir, "new", false))
		x.ok(x.late.Unlink(bg, x.dir, "removed", removed))
		x.put("temporary")
		x.ok(x.late.Rename(bg, x.dir, "temporary", x.dir, "kept too", false))
		x.put("newer")
		x.ok(x.late.Rename(bg, x.dir, "newer", x.dir, "kept too", false))
		x.ok(x.late.Unlink(bg, x.dir, "kept too", 0))
		x.behind(10) // SetAttr joined the birth of its file
		for _, c := range []*client.Client{x.late, x.other} {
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

// TestAttributesBehind: changes of attributes that come one after the other all count, those of a directory after what
// was made in it.
func TestAttributesBehind(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newBehindTest(t)
		x.put("file")
		x.ok(x.late.Sync(bg))
		mode, uid, gid, then := uint32(0o700), uint32(7), uint32(8), eggs.Time(77)
		idle := x.w.Count(wire.MethodShard)
		release := x.hold()
		x.put("on its way")
		wait.Until(t, "the first round is sent", func() bool { return x.w.Count(wire.MethodShard) > idle })
		x.put("another")
		for _, s := range []client.SetAttr{{Mode: &mode}, {UID: &uid}, {GID: &gid}, {Mtime: &then}} {
			_, err := x.late.SetAttr(bg, x.dir, s)
			x.ok(err)
		}
		x.behind(4) // the four are one
		release()
		a, err := x.other.Stat(bg, x.dir)
		if x.ok(err); a.Mode != mode || a.UID != uid || a.GID != gid || a.Mtime != then {
			t.Fatalf("the directory has %+v", a)
		}
	})
}

// TestRounds: a round leaves when the one before has landed, so that a crash tears the last one only.
func TestRounds(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newBehindTest(t)
		x.put("file")
		x.ok(x.late.Sync(bg))
		idle := x.w.Count(wire.MethodShard)
		release := x.hold()
		sent := time.Now() // not later than the first round leaves
		x.put("first round")
		wait.Until(t, "the first round is sent", func() bool { return x.w.Count(wire.MethodShard) > idle })
		before := x.w.Count(wire.MethodShard)
		x.put("second round")
		time.Sleep(2 * client.GatherTime)
		if n := x.w.Count(wire.MethodShard); n != before && time.Since(sent) < client.LateAfter/2 {
			t.Errorf("%d requests left before the first round had landed", n-before)
		}
		release()
		x.ok(x.late.Sync(bg))
	})
}

// TestBehindIsWaitedFor: whoever asks for what is behind waits until the cluster has it: another client, Sync, and the
// end of the client.
func TestBehindIsWaitedFor(t *testing.T) {
	for what, ask := range map[string]func(x *behindTest) error{
		"another client's look-up": func(x *behindTest) error {
			_, err := x.other.Lookup(bg, x.dir, "file")
			return err
		},
		"another client's question about the inode": func(x *behindTest) error {
			_, err := x.other.Stat(bg, x.put("again"))
			return err
		},
		"another client that reads the file": func(x *behindTest) error {
			r, err := x.other.Open(bg, x.put("again"))
			if err == nil {
				err = r.Close()
			}
			return err
		},
		"another client's change of the inode": func(x *behindTest) error {
			return x.other.SetXattr(bg, x.put("again"), "user.a", nil, false, false)
		},
		"another client's listing": func(x *behindTest) error {
			list, _, _, err := x.other.ReadDir(bg, x.dir, 0, 10, true)
			return x.count(1, len(list), err)
		},
		"a listing of the latest snapshot": func(x *behindTest) error {
			now := eggs.TimeOf(time.Now().Add(time.Minute)) // whatever the cluster's clock says
			list, _, _, err := x.other.At(now).ReadDir(bg, x.dir, 0, 10, true)
			return x.count(1, len(list), err)
		},
		"who reads all of a shard": func(x *behindTest) error { return x.w.Shard(x.dir.Shard()).Settle(bg) },
		"undelete": func(x *behindTest) error {
			versions, err := x.other.Versions(bg, x.dir, "file")
			return x.count(2, len(versions), err)
		},
		"this client's own undelete": func(x *behindTest) error {
			versions, err := x.late.Versions(bg, x.dir, "file")
			return x.count(2, len(versions), err)
		},
		"rmdir": func(x *behindTest) error {
			if err := x.other.Rmdir(bg, eggs.Root, "dir"); !errors.Is(err, eggs.NotEmpty) {
				return fmt.Errorf("rmdir of a directory with a file: %w", err)
			}
			return nil
		},
		"Sync":  func(x *behindTest) error { return x.late.Sync(bg) },
		"Close": func(x *behindTest) error { return x.late.Close() },
	} {
		t.Run(what, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				x := newBehindTest(t)
				x.put("file")
				x.ok(x.late.Sync(bg))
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

// TestLargeFileBehind: the cluster has the content of a file that is finished, and not its name yet. Whoever reads it by
// its id, asks for its attributes or changes them waits for that.
func TestLargeFileBehind(t *testing.T) {
	for what, ask := range map[string]func(*client.Client, eggs.InodeID) error{
		"read": func(c *client.Client, id eggs.InodeID) error {
			got, err := contentOf(c, id)
			if err == nil && len(got) != 100_000 {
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
				late, other := w.ClientWith(client.Options{Lease: true, WriteBehind: true}), w.ClientWith(client.Options{Lease: true})
				x := &behindTest{T: t, w: w, late: late, other: other}
				x.ok(other.SetPolicy(bg, eggs.Root, policies(4, 10_000, 32<<10), 0))
				d, err := late.Mkdir(bg, eggs.Root, "dir", client.CreateOptions{Mode: 0o755})
				x.ok(err)
				for n := range 10 {
					f, err := late.Create(bg, d.ID, fmt.Sprint(n), client.CreateOptions{Mode: 0o644})
					x.ok(err)
					_, err = f.Write(make([]byte, 100_000))
					x.ok(err)
					_, err = f.Close(bg)
					x.ok(err)
					x.ok(ask(other, f.ID()))
				}
				x.behind(10)
			})
		})
	}
}

// TestNameUsedAgainBehind: programs make a lock file, rename or remove it, and make it anew at once. Their own earlier
// use of the name, which lands later, is not somebody else's.
func TestNameUsedAgainBehind(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newBehindTest(t)
		for what, free := range map[string]func() error{
			"unlink": func() error { return x.late.Unlink(bg, x.dir, "lock", 0) },
			"rename": func() error { return x.late.Rename(bg, x.dir, "lock", x.dir, "file", false) },
		} {
			x.ok(x.late.Sync(bg))
			x.put("lock")
			x.ok(x.late.Sync(bg))
			x.ok(free())
			w, err := x.late.Create(bg, x.dir, "lock", client.CreateOptions{Mode: 0o644, Exclusive: true})
			x.ok(err)
			if _, err := w.Close(bg); err != nil {
				t.Errorf("after %s: %v", what, err)
			}
			x.ok(x.late.Unlink(bg, x.dir, "lock", 0))
		}
	})
}

// TestLostChangeIsReported: what was answered and can't be done any more fails the next Sync, once.
func TestLostChangeIsReported(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newBehindTest(t)
		x.put("file")
		x.ok(x.late.Sync(bg))
		x.late.CutLeases() // then it does not hear that others use the name
		x.put("name")
		x.w.Refuse(wire.MethodShard, 1, eggs.E("test", eggs.Conflict, "somebody else has the name"))
		err := x.late.Sync(bg)
		if !errors.Is(err, eggs.IO) {
			t.Fatalf("Sync: %v", err)
		}
		x.ok(x.late.Sync(bg))
	})
}

// TestBehindIsBounded: when the cluster takes nothing, programs wait, and memory does not grow.
func TestBehindIsBounded(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newBehindTest(t)
		x.put("first")
		x.ok(x.late.Sync(bg))
		release := x.hold()
		defer release()
		ctx, cancel := context.WithTimeout(bg, 2*time.Second)
		defer cancel()
		for i := range 100_000 {
			w, err := x.late.Create(ctx, x.dir, fmt.Sprint(i), client.CreateOptions{})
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
