package controller

import (
	"context"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// interrupt runs a call, and stops the controller when its nth change is made and not yet answered. It then starts
// another. It reports whether the call has made that many changes.
func (f *fixture) interrupt(n int64, call func(context.Context) error) bool {
	ctx, cancel := context.WithCancel(f.t.Context())
	defer cancel()
	var changes atomic.Int64
	stop := f.stop
	count := func() {
		if changes.Add(1) == n {
			stop()
			cancel()
		}
	}
	f.api.AfterChange(count)
	f.world.AfterRequest(func(m wire.Method) {
		if m == wire.MethodShard || m == wire.MethodCdc {
			count()
		}
	})
	_ = call(ctx)
	f.api.AfterChange(nil)
	f.world.AfterRequest(nil)
	f.restart()
	return changes.Load() >= n
}

// eachInterruption calls a round with 1, 2 and so on, until the round's call was not interrupted.
func eachInterruption(t *testing.T, atLeast int64, round func(n int64) bool) {
	n := int64(1)
	for round(n) {
		n++
	}
	if n <= atLeast {
		t.Errorf("only %d steps were interrupted", n-1)
	}
}

// TestInterruptedCreate stops the controller after each change of CreateVolume, and of the DeleteVolume that follows.
// The calls are then repeated, or only resumed, as when the provisioner has restarted too.
func TestInterruptedCreate(t *testing.T) {
	for name, source := range map[string]string{"empty": "", "clone": "a", "restore": "a/csi-s"} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, f *fixture) { testInterruptedCreate(t, f, source) })
		})
	}
}

func testInterruptedCreate(t *testing.T, f *fixture, source string) {
	ctx := t.Context()
	f.populated("a")
	require.NoError(t, f.snapshot(ctx, "a", "s"))
	create := func(ctx context.Context) error { return f.createVolume(ctx, claim("b", 1<<20, source)) }
	remove := func(ctx context.Context) error { return f.deleteVolume(ctx, "b") }
	eachInterruption(t, 5, func(n int64) bool {
		interrupted := f.interrupt(n, create)
		require.NoError(t, create(ctx))
		f.checkOnly(1, "a", "b")
		if source != "" {
			f.checkPopulated("b")
		}
		interrupted = f.interrupt(n, remove) || interrupted
		require.NoError(t, remove(ctx))
		f.checkOnly(1, "a")
		if source != "" && n%int64(seed.Sample(t, 6, 1)) != 0 { // each snapshot takes a commit in all shards
			return interrupted
		}

		f.interrupt(n, create)
		require.NoError(t, f.Resume(ctx))
		if len(f.api.Names()) == 1 { // it had no record yet
			f.checkOnly(1, "a")
		} else {
			f.checkOnly(1, "a", "b")
		}
		require.NoError(t, remove(ctx))

		f.interrupt(n, create) // and is never repeated
		require.NoError(t, remove(ctx))
		f.checkOnly(1, "a")
		return interrupted
	})
	f.checkPopulated("a")
}

// TestResumedDelete: a deletion that has begun is completed without another call.
func TestResumedDelete(t *testing.T) { inBubble(t, testResumedDelete) }

func testResumedDelete(t *testing.T, f *fixture) {
	ctx := t.Context()
	eachInterruption(t, 6, func(n int64) bool {
		f.populated("a")
		interrupted := f.interrupt(n, func(ctx context.Context) error { return f.deleteVolume(ctx, "a") })
		require.NoError(t, f.Resume(ctx))
		if len(f.api.Names()) == 1 { // it was not marked yet
			f.checkPopulated("a")
			require.NoError(t, f.deleteVolume(ctx, "a"))
		}
		f.checkOnly(0)
		return interrupted
	})
}

// TestInterruptedRefusal: a clone that is too small is undone, also if that is interrupted.
func TestInterruptedRefusal(t *testing.T) { inBubble(t, testInterruptedRefusal) }

func testInterruptedRefusal(t *testing.T, f *fixture) {
	ctx := t.Context()
	f.populated("a")
	create := func(ctx context.Context) error { return f.createVolume(ctx, claim("b", 1000, "a")) }
	eachInterruption(t, 10, func(n int64) bool {
		interrupted := f.interrupt(n, create)
		refused(t, create(ctx), codes.OutOfRange, "holds 200003 bytes, more than the capacity of 1000")
		f.checkOnly(0, "a")
		return interrupted
	})
}

func TestInterruptedSnapshotAndExpansion(t *testing.T) {
	inBubble(t, testInterruptedSnapshotAndExpansion)
}

func testInterruptedSnapshotAndExpansion(t *testing.T, f *fixture) {
	ctx := t.Context()
	f.populated("a")
	eachInterruption(t, 1, func(n int64) (interrupted bool) {
		for _, step := range []struct {
			call      func(context.Context) error
			snapshots int
		}{
			{func(ctx context.Context) error { return f.snapshot(ctx, "a", "s") }, 1},
			{func(ctx context.Context) error { return f.deleteSnapshot(ctx, "a/csi-s") }, 0},
			{func(ctx context.Context) error { return f.expandTo(ctx, "a", n<<30) }, 0},
		} {
			interrupted = f.interrupt(n, step.call) || interrupted
			require.NoError(t, step.call(ctx))
			f.checkOnly(step.snapshots, "a")
		}
		if _, root, err := f.records.loadReady(ctx, "a"); err != nil || root.Policies.Quota.MaxBytes != uint64(n<<30) {
			t.Fatalf("after the expansion to %d GiB: %v, %v", n, root, err)
		}
		return interrupted
	})
}

// TestInterruptedKeyReplacement: a Secret whose key was removed ends with the only valid key.
func TestInterruptedKeyReplacement(t *testing.T) { inBubble(t, testInterruptedKeyReplacement) }

func testInterruptedKeyReplacement(t *testing.T, f *fixture) {
	ctx := t.Context()
	for _, id := range []string{"a", "b", "c"} { // more than a page of the list
		require.NoError(t, f.createVolume(ctx, claim(id, 1, "")))
	}
	eachInterruption(t, 3, func(n int64) bool {
		old := f.api.Key("c")
		f.api.SetKey("c", "")
		interrupted := f.interrupt(n, func(ctx context.Context) error { return f.RenewKeys(ctx) })
		require.NoError(t, f.RenewKeys(ctx))
		if f.checkOnly(0, "a", "b", "c"); f.api.Key("c") == old {
			t.Fatal("the key is the old one")
		}
		return interrupted
	})
}

// TestCallEndsFirst: the work goes on after the call's deadline. The next call gets its result, also a refusal.
func TestCallEndsFirst(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.populated("a")
	for bytes, want := range map[int64]codes.Code{1000: codes.OutOfRange, 1 << 20: codes.OK} {
		ctx, cancel := context.WithCancel(t.Context())
		returned, secretChanges := make(chan struct{}), 0
		f.api.AfterChange(func() {
			secretChanges++
			cancel()
			<-returned
		})
		refused(t, f.createVolume(ctx, claim("b", bytes, "a")), codes.Aborted, "still in progress")
		refused(t, f.deleteVolume(ctx, "b"), codes.Aborted, "the creation of the volume is still in progress")
		close(returned)
		err := f.createVolume(t.Context(), claim("b", bytes, "a"))
		f.api.AfterChange(nil)
		if status.Code(err) != want || secretChanges > 2 {
			t.Fatalf("got %v after %d changes of Secrets, want %s without a second attempt", err, secretChanges, want)
		}
		require.NoError(t, f.deleteVolume(t.Context(), "b"))
		f.checkOnly(0, "a")
	}
}
