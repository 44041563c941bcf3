package blockd

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
)

// startPut sends a put without its data, so that it stays in progress. The function that it returns completes it.
func startPut(r *rig, disk int, id eggs.BlockID) (finish func()) {
	p, data := r.pipe(), pattern(id, pageSize)
	c := certFor(r.disk(disk).id, id, data)
	require.NoError(r.t, p.send(putRequest(onWire(c, r.keys.WriteMAC(c))), sumsOf(data)))
	synctest.Wait()
	return func() {
		_, err := p.nc.Write(data)
		require.NoError(r.t, err)
		_, err = p.receive()
		require.NoError(r.t, err)
		synctest.Wait()
	}
}

// probeDisk asks for a block that does not exist. It returns nil if the disk has served the request.
func (p *peer) probeDisk(d eggs.DiskID) error {
	if _, _, err := p.get(d, 0xff00, pageSize, 0, pageSize); !errors.Is(err, eggs.NotExist) {
		return err
	}
	synctest.Wait() // until the connection is idle
	return nil
}

// closedAfter waits until the server closes the connection without a reply, and returns how long that took.
func (p *peer) closedAfter() time.Duration {
	p.t.Helper()
	begin := time.Now()
	p.nc.SetDeadline(time.Time{})
	if r, err := p.receive(); !errors.Is(err, io.EOF) {
		p.t.Fatalf("got %v, %v; want the end of the connection", r, err)
	}
	return time.Since(begin)
}

// Idle connections used to keep new clients out. The evicted one gets no reply: released clients would read it as the
// answer to their next request, and count Busy as a bad block.
func TestLongestIdleConnectionIsEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRig(t, 1, func(c *Config) { c.MaxConns = 4 })
		d := r.disk(0).id
		finish := startPut(r, 0, 1)
		unused, older, newer := r.pipe(), r.pipe(), r.pipe()
		for _, p := range []*peer{older, newer, older} {
			require.NoError(t, p.probeDisk(d))
		}
		require.NoError(t, r.pipe().probeDisk(d))
		if after := newer.closedAfter(); after != 0 {
			t.Errorf("the longest idle connection was closed after %v", after)
		}
		require.NoError(t, older.probeDisk(d))
		require.NoError(t, unused.probeDisk(d))
		finish()
	})
}

// Silent peers can't keep clients out, and a request in progress is never evicted.
func TestConnectionLimitWithoutIdleConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRig(t, 1, func(c *Config) { c.MaxConns = 2 })
		silent := r.pipe()
		first, second := startPut(r, 0, 1), startPut(r, 0, 2)
		for _, p := range []*peer{silent, r.pipe()} {
			_, err := p.receive()
			wantKind(t, err, eggs.Busy)
		}
		first()
		second()
	})
}

// A request beyond the limit of its disk, or of the node, waits for a slot. Released clients depend on that, since they
// don't repeat a request after Busy.
func TestRequestsWaitForSlots(t *testing.T) {
	for name, disk := range map[string]int{"disk limit": 0, "node limit": 2} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newPipeRig(t, 3, func(c *Config) { c.MaxRequests = 2 })
				finish := startPut(r, 0, 1)
				startPut(r, 1, 2)
				p, d := r.pipe(), r.disk(disk).id
				wantKind(t, p.probeDisk(d), eggs.Busy)
				served := make(chan error, 1)
				go func() {
					_, _, err := p.get(d, 0xff00, pageSize, 0, pageSize)
					served <- err
				}()
				synctest.Wait()
				if len(served) > 0 {
					t.Fatalf("the request did not wait: %v", <-served)
				}
				finish()
				wantKind(t, <-served, eggs.NotExist)
			})
		})
	}
}

// Clients wait for a busy disk, so one whose requests never finish must not be called busy forever.
func TestHungDiskIsNotBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRig(t, 2, func(c *Config) { c.MaxRequests = 2 })
		finish := startPut(r, 0, 1)
		p, d := r.pipe(), r.disk(0).id
		for range hungAfter/queueTime - 1 {
			wantKind(t, p.probeDisk(d), eggs.Busy)
		}
		wantKind(t, p.probeDisk(d), eggs.Unavailable)
		require.NoError(t, p.probeDisk(r.disk(1).id))
		finish()
		require.NoError(t, p.probeDisk(d))
	})
}

// Slow and silent peers are disconnected after Config.Stall. A peer that has shown a certificate may be idle for longer.
func TestConnectionTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRig(t, 1)
		data := pattern(1, 8*pageSize)
		c := certFor(r.disk(0).id, 1, data)
		slow := r.pipe()
		require.NoError(t, slow.send(putRequest(onWire(c, r.keys.WriteMAC(c))), sumsOf(data), data[:5000]))
		if after := slow.closedAfter(); after != DefaultStall {
			t.Errorf("a slow peer was disconnected after %v", after)
		}
		if names, _ := r.disk(0).diskDir.Names("tmp"); len(names) != 0 {
			t.Errorf("its temporary file remains: %v", names)
		}
		if after := r.pipe().closedAfter(); after != DefaultStall {
			t.Errorf("a silent peer was disconnected after %v", after)
		}
		known := r.pipe()
		require.NoError(t, known.put(c.Disk, 1, data))
		if after := known.closedAfter(); after != DefaultIdle {
			t.Errorf("an idle client was disconnected after %v", after)
		}
	})
}

// A peer on a slow link was disconnected when one write took Config.Stall, and the slot that it held made its disk
// count as hung.
func TestSlowLinkIsNoStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRig(t, 2, func(c *Config) { c.MaxRequests = 2 })
		d, data := r.disk(0).id, pattern(1, 3<<20)
		require.NoError(t, r.pipe().put(d, 1, data))
		network := memnet.New(1)
		network.SetRate("10.0.0.2", 10_000)
		l, err := network.Host("10.0.0.1").Listen("10.0.0.1:1")
		require.NoError(t, err)
		here, err := network.Host("10.0.0.2").Dial(t.Context(), "10.0.0.1:1")
		require.NoError(t, err)
		defer here.Close()
		there, err := l.Accept()
		require.NoError(t, err)
		go r.server.ServeConn(there)

		read := make(chan error, 1)
		go func() {
			_, _, err := (&peer{t, here, r.keys}).get(d, 1, uint32(len(data)), 0, uint32(len(data)))
			read <- err
		}()
		time.Sleep(2 * hungAfter)
		here.SetDeadline(time.Time{})
		wantKind(t, r.pipe().probeDisk(d), eggs.Busy)
		require.NoError(t, <-read)
	})
}
