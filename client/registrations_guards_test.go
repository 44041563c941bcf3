package client_test

import (
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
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
			wantKind(x.T, w.(client.Mover).Move(bg, x.dir, name), want)
		}
		_, err := x.wb.SetLocks(bg, x.dir, "db", client.Fcntl+1, whole)
		wantKind(x.T, err, eggs.Invalid)
		x.wantLock(x.other, "db", false, firstByte)
		x.ok(x.wb.CheckLocks(bg, x.dir))
	})
}
