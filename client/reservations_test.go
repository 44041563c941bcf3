package client_test

import (
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

var exclusively = client.CreateOptions{Mode: 0o644, Exclusive: true}

// create starts a file of the write-behind client.
func (x *writeBehindTest) create(name string, o client.CreateOptions) client.Writer {
	x.Helper()
	w, err := x.wb.Create(bg, x.dir, name, o)
	x.ok(err)
	return w
}

// wantReserved fails unless the other client is refused a name.
func (x *writeBehindTest) wantReserved(dir eggs.InodeID, name string) {
	x.Helper()
	_, err := x.other.Create(bg, dir, name, exclusively)
	wantKind(x.T, err, eggs.Exist)
}

// wantFree fails unless the other client can reserve a name.
func (x *writeBehindTest) wantFree(dir eggs.InodeID, name string) {
	x.Helper()
	w, err := x.other.Create(bg, dir, name, exclusively)
	x.ok(err)
	w.Unreserve()
	w.Abort()
}

// TestExclusiveOutlivesLease: a client that has a directory to itself stalls right after an exclusive create, and loses
// its lease. No other client gets the name.
func TestExclusiveOutlivesLease(t *testing.T) {
	for name, o := range map[string]client.Options{"lease": {Lease: true}, "write-behind": {WriteBehind: true}} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				x := newWriteBehindTest(t)
				x.wb = x.w.ClientWith(o)
				x.put("first")
				_, _, _, err := x.wb.ReadDir(bg, x.dir, 0, 10, true)
				x.ok(err)
				w := x.create("lock", exclusively)
				x.wb.CutLeases()
				x.wantReserved(x.dir, "lock")
				_, err = x.other.Mkdir(bg, x.dir, "lock", client.CreateOptions{})
				wantKind(t, err, eggs.Exist)
				_, err = x.other.Symlink(bg, x.dir, "lock", "target", client.CreateOptions{})
				wantKind(t, err, eggs.Exist)
				wantKind(t, x.other.Rename(bg, x.dir, "first", x.dir, "lock", true), eggs.Exist)
				mustClose(t, w)
				x.ok(x.wb.Sync(bg))
			})
		})
	}
}

// TestNoReplaceIsSynchronous: a rename that must not replace is used as a lock, so it has to be committed before it
// returns: a client that stalls afterwards loses its lease, and with it what it has not sent.
func TestNoReplaceIsSynchronous(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		x.put("file")
		x.ok(x.wb.Rename(bg, x.dir, "file", x.dir, "lock", true))
		if n := x.wb.Pending(); n != 0 {
			t.Errorf("%d changes are not committed", n)
		}
		x.wantDeferred(1)
	})
}

// TestWriteBehindBesideReservation: a client does not write behind in a directory in which another one has reserved a
// name, since the shard would refuse a change that has been acknowledged.
func TestWriteBehindBesideReservation(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		_, err := x.w.Client().Create(bg, x.dir, "lock", exclusively)
		x.ok(err)
		x.put("lock")
		x.ok(x.wb.Sync(bg))
		x.wantDeferred(0)
	})
}

// TestWriteBehindBesideOldReservation: the same holds for a name that a client of 0.1 has reserved in its session,
// which outlasts a migration.
func TestWriteBehindBesideOldReservation(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		x.dir = memcluster.Mkdir(t, x.w.Client(), eggs.Root, "old") // the other one is delegated to its creator
		reserve := &wire.Reserve{Dir: uint64(x.dir), Name: "lock"}
		x.w.ApplyAsReleased(x.dir.Shard(), &wire.Verb{Verb: &wire.Verb_Reserve{Reserve: reserve}})
		x.put("lock")
		x.ok(x.wb.Sync(bg))
		x.wantDeferred(0)
	})
}

// TestReserveAfterAbort: Abort releases a name in the background. The same client can reserve it again at once.
func TestReserveAfterAbort(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		for range 20 {
			x.create("lock", exclusively).Abort()
		}
		x.create("lock", exclusively)
		x.wantReserved(x.dir, "lock")
	})
}

// TestCloseReleasesNames: the names of a client's open and aborted files are free when its Close has returned.
func TestCloseReleasesNames(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		x.create("open", exclusively)
		x.create("aborted", exclusively).Abort()
		x.ok(x.wb.Close())
		x.wantFree(x.dir, "open")
		x.wantFree(x.dir, "aborted")
	})
}

// TestContinuedReservation: a reservation passes from writer to writer without a gap, also when the client has begun
// another session.
func TestContinuedReservation(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		first := x.create("lock", exclusively)
		x.wb.RetireSession(x.dir.Shard().Group())
		x.create("lock", client.CreateOptions{Continues: first}).Abort()
		second := x.create("lock", client.CreateOptions{Continues: first})
		first.Abort()
		_, err := x.wb.Create(bg, x.dir, "lock", exclusively) // it would wait for a release, and succeed
		wantKind(t, err, eggs.Exist)
		x.wantReserved(x.dir, "lock")
		mustClose(t, second)
		x.ok(x.wb.Sync(bg))
		x.ok(x.other.Unlink(bg, x.dir, "lock", second.ID()))
		x.wantFree(x.dir, "lock")
	})
}

// TestMovedReservation: a writer reserves another name, in its own directory or in another one.
func TestMovedReservation(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		elsewhere := memcluster.Mkdir(t, x.other, eggs.Root, "elsewhere")
		_, err := x.other.Create(bg, x.dir, "taken", exclusively)
		x.ok(err)
		w := x.create("first", exclusively).(client.FileWriter)
		wantKind(t, w.Reserve(bg, x.dir, "taken"), eggs.Exist)
		x.wantReserved(x.dir, "first")
		x.ok(w.Reserve(bg, x.dir, "second"))
		x.wantFree(x.dir, "first")
		x.wantReserved(x.dir, "second")
		x.ok(w.Reserve(bg, eggs.Root, "third"))
		x.ok(w.Reserve(bg, elsewhere, "last"))
		x.wantFree(eggs.Root, "third")
		next, err := x.wb.Create(bg, elsewhere, "last", client.CreateOptions{Continues: w})
		x.ok(err)
		w.Abort()
		x.wantReserved(elsewhere, "last")
		mustClose(t, next)
		x.ok(x.wb.Sync(bg))
	})
}

// TestLinkOfReleasedClient: the shard refuses a link with FreeSince if the name has been used since. The gateway sends
// such links, and the logs of earlier releases have them for names that were reserved without asking.
func TestLinkOfReleasedClient(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		dir, err := x.other.Stat(bg, x.dir)
		x.ok(err)
		x.ok(x.wb.Unlink(bg, x.dir, "used", x.put("used")))
		link := func(name string) error {
			_, err := x.other.Shard(bg, x.dir.Shard(),
				&wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{}}},
				&wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{
					Dir: uint64(x.dir), Name: name, IfAbsent: true, FreeSince: int64(dir.Ctime),
				}}})
			return err
		}
		wantKind(t, link("used"), eggs.Exist)
		x.ok(link("unused"))
	})
}
