package client_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/peers"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

const (
	clusterHost  = "127.0.0.1"
	delegateHost = "127.0.0.2"
	// idle is longer than an unused registration lasts.
	idle = 2500 * time.Millisecond
)

// delegateTest has a write-behind client on a host of its own, which has just made a directory and so is its delegate.
type delegateTest struct {
	*writeBehindTest
	net       *memnet.Network
	suspended atomic.Int64 // what the delegate's clock is ahead
}

func withDelegate(t *testing.T, test func(*delegateTest)) {
	bubble.Run(t, func(t *testing.T) {
		x, begin := &delegateTest{net: memnet.New(seed.Get(t))}, time.Now()
		w := memcluster.New(t, memcluster.Config{Network: x.net.Host(clusterHost)})
		x.writeBehindTest = &writeBehindTest{T: t, w: w}
		x.other = w.ClientWith(client.Options{Lease: true, Timeout: time.Minute})
		x.wb = w.ClientWith(client.Options{
			WriteBehind: true, Network: x.net.Host(delegateHost),
			Clock: func() time.Duration { return 1 + time.Since(begin) + time.Duration(x.suspended.Load()) },
		})
		x.dir = mkdir(t, x.wb, eggs.Root, "dir")
		test(x)
	})
}

func (x *delegateTest) setPath(p memnet.Path) {
	x.net.Set(clusterHost, delegateHost, p)
	x.net.Set(delegateHost, clusterHost, p)
}

func (x *delegateTest) evict() {
	x.Helper()
	n, err := peers.Evict(bg, x.other, x.wb.ID(), x.dir)
	x.ok(x.count(1, n, err))
}

// commits returns how many entries the shard of a directory has in its log, when all is quiet.
func (x *writeBehindTest) commits(dir eggs.InodeID) int {
	x.ok(x.wb.Sync(bg))
	time.Sleep(20 * time.Millisecond) // the network has delays
	return int(x.w.Groups()[dir.Shard().Group()])
}

func (x *writeBehindTest) wantRegistrations(want int) {
	x.Helper()
	all, err := x.other.Registrations(bg, x.dir, 0)
	x.ok(x.count(want, len(all), err))
}

func (x *writeBehindTest) closeErr(w client.Writer) error {
	_, err := w.Close(bg)
	return err
}

var (
	wholeFile = client.LockRange{End: 1<<64 - 1, Write: true}
	firstByte = client.LockRange{}
)

// lock sets a client's locks on a name, and reports whether it has got them.
func (x *writeBehindTest) lock(c *client.Client, name string, ranges ...client.LockRange) bool {
	x.Helper()
	conflict, err := c.SetLocks(bg, x.dir, name, client.Fcntl, ranges)
	x.ok(err)
	return conflict == nil
}

func (x *writeBehindTest) wantLock(c *client.Client, name string, want bool, ranges ...client.LockRange) {
	x.Helper()
	if got := x.lock(c, name, ranges...); got != want {
		x.Fatalf("locking %q has succeeded: %v, want %v", name, got, want)
	}
}

// TestRegistrationCommits counts the commits of a burst of files. A delegate needs none besides their links; anybody
// else needs one to register. One more ends the registration.
func TestRegistrationCommits(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		const files = 10
		burst := func(c *client.Client, what string, o client.CreateOptions, want int) {
			w, err := c.Create(bg, x.dir, "unused", client.CreateOptions{Unregistered: true}) // a session, and ids
			x.ok(err)
			w.Abort()
			before := x.commits(x.dir)
			for i := range files {
				w, err := c.Create(bg, x.dir, fmt.Sprint(what, i), o)
				x.ok(err)
				mustClose(x.T, w)
			}
			x.ok(c.Sync(bg))
			during := x.commits(x.dir)
			time.Sleep(idle)
			if n, after := during-before, x.commits(x.dir)-during; n != want || after != 1 {
				x.Errorf("%s: %d commits for %d files, and %d afterwards; want %d and 1", what, n, files, after, want)
			}
			x.wantRegistrations(0)
		}
		_, _, _, err := x.wb.ReadDir(bg, x.dir, 0, 1, false) // the shard's first lease is logged
		x.ok(err)
		burst(x.wb, "new directory", exclusively, 1) // write-behind joins the links
		x.wantDeferred(files)
		burst(x.other, "old directory", exclusively, files+1)
		burst(x.w.Client(), "library", client.CreateOptions{}, files+1)
	})
}

// TestRecallKeepsDecisions: a delegate returns its delegation at once, with its open names and its locks.
func TestRecallKeepsDecisions(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		defer within(x.T, noTimeout)()
		w := x.create("open", exclusively)
		x.create("aborted", exclusively).Abort()
		before := x.commits(x.dir)
		x.wantLock(x.wb, "db", true, wholeFile)
		x.wantLock(x.wb, "db", true, firstByte)
		x.ok(x.count(before, x.commits(x.dir), nil))
		x.wantReserved(x.dir, "open")
		x.wantFree(x.dir, "aborted")
		conflict, err := x.other.TestLock(bg, x.dir, "db", client.Fcntl, wholeFile)
		if x.ok(err); conflict == nil || conflict.Client != x.wb.ID() || conflict.LockRange != firstByte {
			x.Fatalf("the lock in the way is %+v", conflict)
		}
		x.wantLock(x.other, "db", true, firstByte)
		x.wantLock(x.wb, "db", false, wholeFile)
		x.wantLock(x.wb, "db", true)
		x.wantLock(x.other, "db", true, wholeFile)
		mustClose(x.T, w)
		x.ok(x.wb.Unlink(bg, x.dir, "open", 0))
		x.wantFree(x.dir, "open")
	})
}

// TestMutualRecall: two clients each want a name where the other is delegate.
func TestMutualRecall(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		theirs := mkdir(x.T, x.other, eggs.Root, "theirs")
		x.setPath(memnet.Path{Delay: time.Millisecond})
		defer within(x.T, noTimeout)()
		var both sync.WaitGroup
		for c, dir := range map[*client.Client]eggs.InodeID{x.wb: theirs, x.other: x.dir} {
			both.Go(func() {
				if _, err := c.Create(bg, dir, "f", exclusively); err != nil {
					x.Error(err)
				}
			})
		}
		both.Wait()
	})
}

// TestRecallOvertakesDecision: the delegation is returned, and another client reserves a name, while the delegate is
// looking that name up.
func TestRecallOvertakesDecision(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		x.create("first", client.CreateOptions{}) // it fetches the policies
		x.w.Hang(wire.MethodShardQuery, 1)
		late := make(chan error)
		go func() {
			_, err := x.wb.Create(bg, x.dir, "lock", exclusively)
			late <- err
		}()
		time.Sleep(100 * time.Millisecond)
		_, err := x.other.Create(bg, x.dir, "lock", exclusively)
		x.w.Calm()
		x.ok(err)
		wantKind(x.T, <-late, eggs.Exist)
	})
}

// TestReturnAfterPendingLink: a delegate decides a name again while write-behind has not committed its first use. That
// link must not end the second file's reservation.
func TestReturnAfterPendingLink(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		mustClose(x.T, x.create("lock", exclusively))
		x.ok(x.wb.Unlink(bg, x.dir, "lock", 0))
		x.create("lock", exclusively)
		x.wantDeferred(2)
		_, err := x.other.TestLock(bg, x.dir, "db", client.Flock, wholeFile) // it recalls no lease
		x.ok(err)
		x.wantReserved(x.dir, "lock")
	})
}

// TestLateMkdirReply: a client registers in its new directory, and unregisters, before its mkdir returns. The
// delegation in that reply has ended.
func TestLateMkdirReply(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		x.w.Hang(wire.MethodCdc, 1)
		made := make(chan error)
		go func() {
			_, err := x.wb.Mkdir(bg, eggs.Root, "late", client.CreateOptions{})
			made <- err
		}()
		time.Sleep(time.Second)
		e, err := x.other.Lookup(bg, eggs.Root, "late")
		x.ok(err)
		x.dir = e.Target
		x.put("file")
		time.Sleep(idle)
		_, err = x.other.Create(bg, x.dir, "lock", exclusively)
		x.ok(err)
		x.w.Calm()
		x.ok(<-made)
		_, err = x.wb.Create(bg, x.dir, "lock", exclusively)
		wantKind(x.T, err, eggs.Exist)
	})
}

// TestIndeterminateMkdir: a client ends the delegation of a mkdir whose reply it never got. Others waited 30 s for it.
func TestIndeterminateMkdir(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		x.w.Lose(wire.MethodCdc, 1<<30)
		ctx, cancel := context.WithTimeout(bg, time.Second)
		defer cancel()
		_, err := x.wb.Mkdir(ctx, eggs.Root, "lost", client.CreateOptions{})
		wantKind(x.T, err, eggs.Indeterminate)
		x.w.Calm()
		e, err := x.other.Lookup(bg, eggs.Root, "lost")
		x.ok(err)
		x.dir = e.Target
		x.wantRegistrations(1)
		time.Sleep(idle)
		x.wantRegistrations(0)
	})
}

// TestOwnExclusiveOperations: the shard lets a client pass its own delegation, so its table must refuse what needs a
// name that one of its writers has.
func TestOwnExclusiveOperations(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		x.put("file")
		x.ok(x.wb.Unlink(bg, x.dir, "old", x.put("old")))
		old, err := x.wb.Versions(bg, x.dir, "old")
		x.ok(err)
		put(x.T, x.wb, eggs.Root, "far", nil)
		w := x.create("lock", exclusively)
		_, again := x.wb.Create(bg, x.dir, "lock", exclusively)
		_, taken := x.wb.Create(bg, x.dir, "file", exclusively)
		_, dir := x.wb.Mkdir(bg, x.dir, "lock", client.CreateOptions{})
		_, symlink := x.wb.Symlink(bg, x.dir, "lock", "target", client.CreateOptions{})
		for _, err := range []error{
			again, taken, dir, symlink,
			x.wb.Rename(bg, x.dir, "file", x.dir, "lock", true),
			x.wb.Rename(bg, eggs.Root, "far", x.dir, "lock", true),
			x.wb.Undelete(bg, x.dir, old[0], "lock", false),
			x.closeErr(x.create("lock", client.CreateOptions{IfAbsent: true})),
		} {
			wantKind(x.T, err, eggs.Exist)
		}
		mustClose(x.T, w)
	})
}

// TestIfAbsent: such writers reserve nothing, and the first to finish wins. They respect a delegate's names.
func TestIfAbsent(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		begin := func(name string) client.Writer {
			w, err := x.other.Create(bg, x.dir, name, client.CreateOptions{IfAbsent: true, Unregistered: true})
			x.ok(err)
			return w
		}
		x.create("lock", exclusively)
		wantKind(x.T, x.closeErr(begin("lock")), eggs.Exist)
		slow := begin("f")
		mustClose(x.T, begin("f"))
		wantKind(x.T, x.closeErr(slow), eggs.Exist)
	})
}

// TestWriterKeepsDirectory: nobody removes or replaces a directory while a file is being written in it.
func TestWriterKeepsDirectory(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		library := x.w.Client()
		mkdir(x.T, x.other, eggs.Root, "empty")
		for _, writer := range []*client.Client{x.wb, library} {
			for _, remover := range []*client.Client{writer, x.other} {
				for _, o := range []client.CreateOptions{{}, exclusively} {
					dir := mkdir(x.T, writer, eggs.Root, "d")
					w, err := writer.Create(bg, dir, "f", o)
					x.ok(err)
					check := within(x.T, time.Second)
					wantKind(x.T, remover.Rmdir(bg, eggs.Root, "d"), eggs.NotEmpty)
					wantKind(x.T, remover.Rename(bg, eggs.Root, "empty", eggs.Root, "d", false), eggs.NotEmpty)
					if remover == writer {
						w.Abort()
					} else {
						mustClose(x.T, w)
						x.ok(remover.Unlink(bg, dir, "f", 0))
					}
					x.ok(remover.Rmdir(bg, eggs.Root, "d"))
					check()
					_, err = writer.Create(bg, dir, "late", o)
					wantKind(x.T, err, eggs.NotExist)
				}
			}
		}
	})
}

// TestMovedWriter: a file keeps the directory that it is moved to, and none when it has lost its name.
func TestMovedWriter(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		to := mkdir(x.T, x.other, eggs.Root, "to")
		w := x.create("f", exclusively).(client.FileWriter)
		x.ok(w.Move(bg, to, "g"))
		x.ok(x.other.Rmdir(bg, eggs.Root, "dir"))
		wantKind(x.T, w.Move(bg, x.dir, "f"), eggs.NotExist)
		wantKind(x.T, x.other.Rmdir(bg, eggs.Root, "to"), eggs.NotEmpty)
		w.Detach()
		x.ok(x.other.Rmdir(bg, eggs.Root, "to"))
	})
}

// TestHeartbeats: a name and a lock outlast the time after which a silent client is evicted, also when the map does not
// show the new leader.
func TestHeartbeats(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		w := x.create("lock", exclusively)
		x.wantLock(x.wb, "db", true, wholeFile)
		time.Sleep(idle)
		g := x.dir.Shard().Group()
		x.w.Elect(g, (x.w.Leader(g)+1)%len(x.w.Nodes))
		for range 2 {
			x.wantLock(x.other, "db", false, firstByte)
			x.wantReserved(x.dir, "lock")
			time.Sleep(wire.RegistrationOverdue + 5*time.Second)
		}
		x.wantLock(x.other, "db", false, firstByte)
		x.ok(x.wb.CheckLocks(bg, x.dir))
		mustClose(x.T, w)
		x.ok(x.wb.Sync(bg))
	})
}

// TestEvictedWriter: a silent delegate is evicted. It registers again, and loses only the name that another has used.
func TestEvictedWriter(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		x.ok(x.wb.Unlink(bg, x.dir, "kept", x.put("kept"))) // its own use does not count
		used, kept := x.create("used", exclusively), x.create("kept", exclusively)
		x.ok(x.wb.Sync(bg))
		x.setPath(memnet.Path{Cut: true})
		w, err := x.other.Create(bg, x.dir, "used", exclusively)
		x.ok(err)
		mustClose(x.T, w)
		x.ok(x.other.Unlink(bg, x.dir, "used", 0))
		x.net.Heal()
		wantKind(x.T, x.closeErr(used), eggs.Exist)
		x.wantReserved(x.dir, "kept")
		mustClose(x.T, kept)
		x.ok(x.wb.Sync(bg))
	})
}

// TestLateReservation checks that a reservation whose reply arrives after its eviction does not make a second winner.
func TestLateReservation(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		time.Sleep(idle)
		w, err := x.wb.Create(bg, x.dir, "unused", client.CreateOptions{Unregistered: true}) // a session, and ids
		x.ok(err)
		w.Abort()
		x.net.Set(clusterHost, delegateHost, memnet.Path{Cut: true})
		late := make(chan error)
		go func() {
			_, err := x.wb.Create(bg, x.dir, "lock", client.CreateOptions{Exclusive: true})
			late <- err
		}()
		time.Sleep(time.Second)
		x.suspended.Add(int64(wire.RegistrationOverdue))
		x.evict()
		mkdir(t, x.other, x.dir, "lock")
		x.setPath(memnet.Path{})
		if err := <-late; eggs.KindOf(err) != eggs.Exist {
			t.Errorf("creating a name that another client has won: %v, want %v", err, eggs.Exist)
		}
	})
}

// TestSuspendedDelegate: after its machine was suspended, a delegate decides nothing before it has asked the shard.
func TestSuspendedDelegate(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		x.evict()
		x.wantLock(x.other, "db", true, wholeFile)
		x.suspended.Store(int64(wire.RegistrationTrust))
		x.wantLock(x.wb, "db", false, wholeFile)
	})
}

// TestFence: a client that has lost a lock changes no name in its directory, until it has released the lock. It can
// still archive, and other directories are not affected.
func TestFence(t *testing.T) {
	for name, change := range map[string]func(x *delegateTest, w client.Writer) error{
		"link":   func(x *delegateTest, w client.Writer) error { return x.closeErr(w) },
		"unlink": func(x *delegateTest, _ client.Writer) error { return x.wb.Unlink(bg, x.dir, "db", 0) },
		"rmdir":  func(x *delegateTest, _ client.Writer) error { return x.wb.Rmdir(bg, x.dir, "sub") },
		"move": func(x *delegateTest, _ client.Writer) error {
			_, err := x.wb.SetLocks(bg, eggs.Root, "other", client.Flock, []client.LockRange{wholeFile})
			x.ok(err)
			return x.wb.Rename(bg, x.dir, "db", eggs.Root, "db", false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withDelegate(t, func(x *delegateTest) {
				x.put("db")
				mkdir(x.T, x.wb, x.dir, "sub")
				x.wantLock(x.wb, "db", true, wholeFile)
				w := x.create("journal", client.CreateOptions{KeepOpen: true})
				mustWrite(x.T, w, []byte("old"))
				x.evict()
				x.wantLock(x.other, "db", true, wholeFile)
				for range 2 { // the shard refuses it, and then the client
					wantKind(x.T, change(x, w), eggs.Evicted)
					wantKind(x.T, x.wb.CheckLocks(bg, x.dir), eggs.Evicted)
				}
				_, err := x.wb.SetLocks(bg, x.dir, "more", client.Fcntl, []client.LockRange{firstByte})
				wantKind(x.T, err, eggs.Evicted)
				put(x.T, x.wb, eggs.Root, "elsewhere", nil)
				x.ok(w.(client.FileWriter).Archive(bg))
				x.wantLock(x.wb, "db", true)
				x.ok(x.wb.CheckLocks(bg, x.dir))
				x.ok(x.wb.Unlink(bg, x.dir, "db", 0))
				x.ok(x.wb.Sync(bg))
			})
		})
	}
}

// TestFenceOfWriteBehind: a change that was acknowledged under a lock stays fenced when the lost lock is released.
func TestFenceOfWriteBehind(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		x.wantLock(x.wb, "db", true, wholeFile)
		time.Sleep(idle) // it returns the delegation
		x.put("first")
		x.ok(x.wb.Sync(bg))
		x.evict()
		x.put("journal")
		_, err := x.wb.SetLocks(bg, x.dir, "more", client.Fcntl, []client.LockRange{firstByte})
		wantKind(x.T, err, eggs.Evicted)
		x.ok(x.count(1, x.wb.Pending(), nil))
		x.wantLock(x.wb, "db", true)
		wantKind(x.T, x.wb.Sync(bg), eggs.IO)
		wantTree(x.T, x.other, x.dir, "first=first")
	})
}

// TestCanceledLock: a lock that the shard grants after its caller has left is released.
func TestCanceledLock(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		x.wantLock(x.other, "other", true, firstByte)
		x.wantLock(x.wb, "kept", true, firstByte)
		release := x.hold()
		ctx, cancel := context.WithTimeout(bg, time.Second)
		defer cancel()
		_, err := x.wb.SetLocks(ctx, x.dir, "db", client.Fcntl, []client.LockRange{wholeFile})
		wantKind(x.T, err, eggs.Timeout)
		release()
		time.Sleep(noTimeout)
		x.wantLock(x.other, "db", true, wholeFile)
		x.wantLock(x.other, "kept", false, wholeFile)
	})
}

// TestLocksDoNotKeepDirectory: a lock on a file that has no name does not keep its directory. A failed rmdir ends no
// lock.
func TestLocksDoNotKeepDirectory(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		x.put("db")
		x.wantLock(x.wb, "db", true, wholeFile)
		wantKind(x.T, x.wb.Rmdir(bg, eggs.Root, "dir"), eggs.NotEmpty)
		x.wantLock(x.other, "db", false, firstByte)
		x.ok(x.other.Unlink(bg, x.dir, "db", 0))
		x.ok(x.other.Rmdir(bg, eggs.Root, "dir"))
		x.ok(x.wb.CheckLocks(bg, x.dir))
		x.wantLock(x.wb, "db", true)
	})
}

// TestRegistrationsEnd: Close ends a client's registrations, and another client can end those of a dead one.
func TestRegistrationsEnd(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		c := x.w.Client()
		x.wantLock(c, "closed", true, wholeFile)
		x.wantLock(x.wb, "dead", true, wholeFile)
		x.wantRegistrations(2)
		x.ok(c.Close())
		x.setPath(memnet.Path{Cut: true})
		x.ok(x.other.EndRegistrations(bg, x.wb.ID()))
		x.wantRegistrations(0)
	})
}
