package flow

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/internal/progress"
	"eggsfs/internal/testing/require"
)

var largeRead = Request{Node: "a", Disk: 1, Kind: Read, Bytes: 256 << 10}

// pipe is a disk behind a link. It serves one transfer at a time.
type pipe struct {
	Controller
	service, rtt time.Duration
	serving      chan struct{}
	done         atomic.Int64
}

func (p *pipe) transfer(ctx context.Context) {
	if t, err := p.Begin(ctx, largeRead); err == nil {
		p.serving <- struct{}{}
		time.Sleep(p.service)
		<-p.serving
		time.Sleep(p.rtt)
		p.done.Add(1)
		t.End(nil, false)
	}
}

// However many threads a user has, the window keeps the link full, and another user waits only for the target delay.
func TestWindowBoundsDelay(t *testing.T) {
	for _, rtt := range []time.Duration{0, 300 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			p := &pipe{service: 10 * time.Millisecond, rtt: rtt, serving: make(chan struct{}, 1)}
			p.rates.of("a").observeRTT(rtt)
			ctx, stop := context.WithCancel(t.Context())
			var threads sync.WaitGroup
			for range 500 {
				threads.Go(func() {
					for ctx.Err() == nil {
						p.transfer(ctx)
					}
				})
			}
			time.Sleep(time.Minute)
			if got := p.done.Load(); got < 5800 {
				t.Errorf("round trip %v: %d of 6000 possible transfers", rtt, got)
			}
			begin := time.Now()
			p.transfer(WithUser(ctx, "another"))
			if took := time.Since(begin); took > (targetDelay+targetTrips*rtt)*5/4 {
				t.Errorf("round trip %v: another user has waited for %v", rtt, took)
			}
			stop()
			threads.Wait()
			if w := p.windowOf(1, Read); w.inFlight != 0 || len(w.shares)+len(p.active) != 0 {
				t.Errorf("canceled transfers have left %+v", w)
			}
		})
	}
}

// A caller's timeout does not run while its disk serves others. When the disk stalls, all that wait for it fail at once.
func TestWaitingTransfers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Controller
		var failed atomic.Int32
		var all sync.WaitGroup
		begin, request := time.Now(), largeRead
		request.Bytes = firstWindow
		for i := range 100 {
			all.Go(func() {
				ctx, cancel := progress.WithTimeout(t.Context(), 2*time.Second)
				defer cancel()
				switch transfer, err := c.Begin(ctx, request); {
				case err == io.ErrNoProgress:
					failed.Add(1)
				case err != nil:
					t.Error(err)
				case i < 50:
					time.Sleep(time.Second)
					transfer.End(nil, false)
				default:
					time.Sleep(time.Second)
					transfer.End(io.ErrNoProgress, true)
				}
			})
			synctest.Wait()
		}
		if all.Wait(); failed.Load() != 50-minTransfers || time.Since(begin) != 26*time.Second {
			t.Errorf("%d waiting transfers have failed, after %v", failed.Load(), time.Since(begin))
		}
	})
}

// fakeConn is a connection that always or never moves.
type fakeConn struct {
	net.Conn
	moving, inFlight bool
	received         uint64
}

func (c *fakeConn) ProgressStats() progress.Stats {
	if c.moving {
		c.received += minPayload
	}
	return progress.Stats{Received: c.received, InFlight: c.inFlight}
}

// A silent transfer has stalled after its limit, unless a moving transfer of the same node explains its silence.
func TestSilence(t *testing.T) {
	const limit = 4 * time.Second
	for name, c := range map[string]struct {
		kind                        Kind
		movingNode                  string
		inFlight, lossy, overloaded bool
	}{
		"a read from a silent node":             {kind: Read, movingNode: "b"},
		"a write that a silent node loses":      {kind: Write, movingNode: "b", inFlight: true},
		"a write that a busy node has":          {kind: Write, movingNode: "a"},
		"a read from a busy node":               {kind: Read, movingNode: "a"},
		"a read from a node with a full link":   {kind: Read, movingNode: "a", lossy: true, overloaded: true},
		"a write that a node's full link loses": {kind: Write, movingNode: "a", inFlight: true, overloaded: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var flow Controller
			if c.lossy {
				flow.congestion.observePause(minPause, time.Now())
			}
			start := func(r Request, conn net.Conn, abort func()) *Transfer {
				transfer, err := flow.Begin(t.Context(), r)
				require.NoError(t, err)
				transfer.Attach(conn, abort)
				transfer.Expect(limit)
				t.Cleanup(func() { transfer.End(io.EOF, false) })
				return transfer
			}
			start(Request{Node: c.movingNode, Disk: 2}, &fakeConn{moving: true}, func() { t.Error("a moving transfer is aborted") })
			aborted, abort := context.WithCancel(t.Context())
			silent, begin := start(Request{Node: "a", Disk: 1, Kind: c.kind}, &fakeConn{inFlight: c.inFlight}, abort), time.Now()
			<-aborted.Done()
			want := limit
			if c.overloaded {
				want = maxSilence
			}
			if overloaded := silent.Detach(os.ErrDeadlineExceeded); overloaded != c.overloaded || time.Since(begin) != want+checkEvery {
				t.Errorf("%s is aborted after %v, overloaded: %v", name, time.Since(begin), overloaded)
			}
		})
	}
}

// With 64 clients on one link, all connections of one were silent for seconds, and its healthy disks counted as failed.
// A pause that has ended shows that packets are being lost. It extends the limits, for a while.
func TestPausesExtendLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Controller
		dial := func(takes time.Duration) error {
			transfer, err := c.Begin(t.Context(), largeRead)
			require.NoError(t, err)
			defer transfer.End(io.EOF, false)
			_, _, err = transfer.Dial(2*time.Second, func(ctx context.Context) (net.Conn, error) {
				select {
				case <-time.After(takes):
					return &fakeConn{}, nil
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			})
			return err
		}
		require.NoError(t, dial(time.Second))
		require.NoError(t, dial(10*time.Second))
		if c.Silent(1, Read, 5*time.Second, time.Second) {
			t.Error("a read would be hedged on a link that loses packets")
		}
		time.Sleep(2 * pauseLasts)
		if err := dial(3 * time.Second); !errors.Is(err, os.ErrDeadlineExceeded) || !c.Silent(1, Read, time.Second, time.Second) {
			t.Errorf("the limits are still extended: %v", err)
		}
	})
}

// On a full link the kernel and the node end starved connections. That counted as a failed disk, and narrowed spans.
func TestBrokenConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Controller
		for _, full := range []bool{false, true} {
			if full {
				c.rates.of("a").carrying.Mark()
			}
			for cause, want := range map[error]bool{syscall.ETIMEDOUT: full, io.EOF: full, syscall.ECONNREFUSED: false} {
				transfer, err := c.Begin(t.Context(), largeRead)
				require.NoError(t, err)
				_, got, _ := transfer.Dial(time.Second, func(context.Context) (net.Conn, error) { return nil, cause })
				if transfer.End(cause, false); got != want {
					t.Errorf("%v, full link %v: overloaded is %v", cause, full, got)
				}
			}
		}
	})
}

// The socket of a hung disk accepts the first bytes of every attempt. They used to restart the caller's timeout.
func TestBufferedBytesAreNoProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Controller
		counts := func(moving time.Duration, result error) bool {
			var caller progress.Meter
			transfer, err := c.Begin(caller.Observe(t.Context()), Request{Node: "a", Disk: 1, Kind: Write})
			require.NoError(t, err)
			defer transfer.End(result, result != nil)
			transfer.Attach(&fakeConn{moving: true}, func() {})
			time.Sleep(moving)
			return caller.Idle() < moving
		}
		if !counts(time.Second, os.ErrDeadlineExceeded) {
			t.Error("the first attempt makes no progress")
		}
		if counts(time.Second, os.ErrDeadlineExceeded) {
			t.Error("an attempt that fills the buffer again makes progress")
		}
		if !counts(5*time.Second, nil) || !counts(time.Second, nil) {
			t.Error("a disk that has recovered makes no progress")
		}
	})
}

// A write whose payload is still arriving has a slow link. Its disk is neither silent nor saturated.
func TestArrivingIsOnlySlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Controller
		var aborted atomic.Bool
		transfer, err := c.Begin(t.Context(), Request{Node: "a", Disk: 1, Kind: Write, Bytes: 1 << 20})
		require.NoError(t, err)
		conn, _ := net.Pipe()
		transfer.Attach(conn, func() { aborted.Store(true) })
		transfer.Expect(5 * time.Second)
		silent := func() bool { return c.Silent(1, Write, time.Hour, time.Second) }
		for range 60 {
			transfer.Arriving()
			time.Sleep(time.Second)
			if aborted.Load() || silent() || c.Saturated(1, Write) {
				t.Fatalf("aborted %v, silent %v, saturated %v", aborted.Load(), silent(), c.Saturated(1, Write))
			}
		}
		time.Sleep(5 * time.Second)
		if !aborted.Load() || !silent() {
			t.Error("it has not stalled after the last frame")
		}
		transfer.End(io.EOF, true)
	})
}
