package vfs

import (
	"context"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// TestEvictedWriteOnceFile: a write-once file that an evicted holder closes after its lock file does not replace that
// of the next holder. The file of an unrelated program is published.
func TestEvictedWriteOnceFile(t *testing.T) {
	runMounts(t, false, func(a, b *lockMount) {
		create := func(name string, c Caller, content string) *Handle {
			_, h, err := a.Create(a.ctx, c, eggs.Root, name, unix.O_WRONLY, 0o644)
			a.ok(err)
			if content != "" {
				a.ok(h.Write(c, []byte(content), 0, unix.O_WRONLY, false))
			}
			return h
		}
		holder, other := Caller{PID: 7}, Caller{PID: 8}
		lock := create("lock", holder, "")
		a.tryLock(lock, flock(1, true), nil)
		result, unrelated := create("result", holder, "AAA"), create("unrelated", other, "UUU")
		a.cut(true)
		b.ok(b.open("lock", unix.O_RDWR).Lock(nil, flock(1, true), true))
		b.put("result", "BBB")
		a.cut(false)
		a.fails("close of the lock file", lock.Flush(holder, 1), eggs.Evicted)
		lock.Release()

		a.fails("close of the result", result.Flush(holder, 1), eggs.Evicted)
		result.Release()
		a.close(unrelated)
		b.has("result", "BBB")
		b.has("unrelated", "UUU")
		versions, err := b.api.Versions(b.ctx, eggs.Root, "result")
		b.ok(err)
		if !slices.ContainsFunc(versions, func(v client.Version) bool { return v.Unfinished() }) {
			a.t.Errorf("none of the versions %v is unfinished", versions)
		}
	})
}

// stallingLocks is a backend that stalls after it has got a lock.
type stallingLocks struct {
	Backend
	stall func()
}

func (s stallingLocks) SetFileLocks(
	ctx context.Context, dir eggs.InodeID, name string, kind client.LockKind, l client.FileLocks,
) (*client.LockConflict, error) {
	conflict, err := s.Backend.SetFileLocks(ctx, dir, name, kind, l)
	if len(l.Ranges) > 0 {
		s.stall()
	}
	return conflict, err
}

// TestEvictedWhileLocking: a request fails if the mount is evicted between the cluster's grant and its own answer.
func TestEvictedWhileLocking(t *testing.T) {
	runMounts(t, true, func(a, b *lockMount) {
		a.put("db", "old")
		x, y := a.open("db", unix.O_RDWR), b.open("db", unix.O_RDWR)
		a.setBackend(stallingLocks{a.api, func() {
			a.cut(true)
			b.ok(y.Lock(nil, flock(1, true), true))
			a.cut(false)
		}})
		a.tryLock(x, flock(1, true), eggs.Evicted)
		x.Release()
		a.noLocksLeft()
	})
}
