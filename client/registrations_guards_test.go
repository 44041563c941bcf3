package client_test

import (
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memnet"
	"eggsfs/wire"
)

// TestFenceAfterUnlock: a change that was acknowledged under a lock is refused, also if the client releases the lock
// before it learns of its eviction.
func TestFenceAfterUnlock(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		x.wantLock(x.wb, "db", true, wholeFile)
		x.put("first")
		x.ok(x.wb.Sync(bg))
		x.evict()
		x.put("journal")
		x.wantDeferred(2)
		x.wantLock(x.wb, "db", true)
		wantKind(x.T, x.wb.Sync(bg), eggs.IO)
		wantTree(x.T, x.other, x.dir, "first=first")
	})
}

// TestDelegateRefusesInvalidNames: a delegate accepts nothing that would make the shard refuse the return of its
// delegation, which costs all locks in the directory.
func TestDelegateRefusesInvalidNames(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		x.wantLock(x.wb, "db", true, wholeFile)
		w, whole := x.create("file", client.CreateOptions{}), []client.LockRange{wholeFile}
		for name, want := range map[string]eggs.Kind{
			"": eggs.Invalid, "a/b": eggs.Invalid, strings.Repeat("n", eggs.MaxName+1): eggs.NameTooLong,
		} {
			_, err := x.wb.SetLocks(bg, x.dir, name, client.Flock, whole)
			wantKind(x.T, err, want)
			wantKind(x.T, w.(client.FileWriter).Move(bg, x.dir, name), want)
		}
		_, err := x.wb.SetLocks(bg, x.dir, "db", client.Fcntl+1, whole)
		wantKind(x.T, err, eggs.Invalid)
		x.wantLock(x.other, "db", false, firstByte)
		x.ok(x.wb.CheckLocks(bg, x.dir))
	})
}

// TestFenceOutlastsIdleTime: the registration that fences a pending change does not end with its last lock. Otherwise
// its eviction would pass for that end, and the change would be sent again without a fence.
func TestFenceOutlastsIdleTime(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		x.wantLock(x.wb, "db", true, wholeFile)
		x.put("journal")
		x.ok(x.wb.Sync(bg))
		x.setPath(memnet.Path{Cut: true})
		x.ok(x.wb.Unlink(bg, x.dir, "journal", 0))
		x.wantLock(x.wb, "db", true)
		time.Sleep(idle)
		x.evict()
		x.wantLock(x.other, "db", true, wholeFile)
		x.setPath(memnet.Path{})
		wantKind(x.T, x.wb.Sync(bg), eggs.IO)
		wantTree(x.T, x.other, x.dir, "journal=journal")
	})
}

// TestUnlockFollowsWriteBehind: the shard keeps a lock until it has the changes that were acknowledged under it. The
// next holder needs no eviction, so no fence would stop them.
func TestUnlockFollowsWriteBehind(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		x.wantLock(x.wb, "db", true, firstByte)
		time.Sleep(idle) // it returns the delegation
		x.put("journal")
		x.ok(x.wb.Sync(bg))
		x.ok(x.wb.Unlink(bg, x.dir, "journal", 0))
		x.ok(x.count(1, x.wb.Pending(), nil))
		x.wantLock(x.wb, "db", true)
		x.ok(x.count(0, x.wb.Pending(), nil))
		x.wantLock(x.other, "db", true, wholeFile)
	})
}

// TestLateLock: a grant that arrives after its eviction does not make a second holder.
func TestLateLock(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		x.wantLock(x.wb, "db", true, wholeFile)
		time.Sleep(idle)
		x.wantLock(x.wb, "db", true) // in a session, which stays open
		time.Sleep(idle)
		x.net.Set(clusterHost, delegateHost, memnet.Path{Cut: true})
		var conflict *client.LockConflict
		late := make(chan error, 1)
		go func() {
			var err error
			conflict, err = x.wb.SetLocks(bg, x.dir, "db", client.Fcntl, []client.LockRange{wholeFile})
			late <- err
		}()
		time.Sleep(time.Second)
		x.suspended.Add(int64(wire.RegistrationOverdue))
		x.evict()
		x.wantLock(x.other, "db", true, wholeFile)
		x.setPath(memnet.Path{})
		if x.ok(<-late); conflict == nil {
			x.Error("two clients have the lock")
		}
		x.ok(x.wb.CheckLocks(bg, x.dir))
	})
}

// TestRepeatedLostLock: asking again for a lock that is lost does not succeed.
func TestRepeatedLostLock(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		x.wantLock(x.wb, "db", true, wholeFile)
		x.evict()
		x.suspended.Add(int64(wire.RegistrationTrust))
		_, err := x.wb.SetLocks(bg, x.dir, "db", client.Fcntl, []client.LockRange{wholeFile})
		wantKind(x.T, err, eggs.Evicted)
	})
}
