package blockio

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"reflect"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/testing/bubble"
	"eggsfs/wire"
)

// putRig is a client with one disk, which takes 10 ms for each request.
type putRig struct {
	*testing.T
	c      *Client
	refuse func(blocks []uint64) error // the error of a whole request; may be nil
	stale  uint64                      // a block that is refused by itself
	dial   time.Duration               // how long a new connection takes

	wg       sync.WaitGroup
	mu       sync.Mutex
	requests [][]uint64
	errs     map[uint64]error
}

const requestTime = 10 * time.Millisecond

func runPuts(t *testing.T, test func(r *putRig)) {
	bubble.Run(t, func(t *testing.T) {
		r, router := &putRig{T: t, errs: map[uint64]error{}}, &fixedRouter{}
		router.routes.Nodes = []*wire.RouteNode{{Id: 1, Alive: true, Address: "node:1"}}
		router.routes.Disks = []*wire.RouteDisk{{Id: 1, Node: 1}}
		r.c = New(Config{
			RPC: rpc.New(rpc.Config{Router: router, Random: rand.Uint64}), Logger: slog.New(slog.DiscardHandler),
			TLS: "on", Timeout: time.Minute, Random: rand.Uint64,
			Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
				if r.dial > 0 {
					select {
					case <-time.After(r.dial):
					case <-ctx.Done():
						return nil, ctx.Err()
					}
				}
				here, there := net.Pipe()
				go r.serve(there)
				return here, nil
			},
		})
		defer time.Sleep(requestTime) // the disk ends requests that were canceled
		defer r.c.Close()
		test(r)
	})
}

func (r *putRig) serve(conn net.Conn) {
	defer conn.Close()
	for {
		var req wire.BlockRequest
		if wire.ReadBlockFrame(conn, &req) != nil {
			return
		}
		certs := req.GetPuts().GetCertificates()
		if certs == nil {
			certs = []*wire.Certificate{req.GetPut().Certificate}
		}
		var blocks []uint64
		reply := &wire.BlockReply{}
		for _, c := range certs {
			got := make([]byte, wire.PutPayload(c))
			if _, err := io.ReadFull(conn, got); err != nil {
				return
			}
			if bytes.Count(got, []byte{byte(c.Block)}) != len(got) {
				r.Errorf("block %d has the bytes of another", c.Block)
			}
			one := &wire.BlockReply{Proof: &wire.Proof{Disk: c.Disk, Block: c.Block}}
			if c.Block == r.stale {
				one = &wire.BlockReply{Error: wire.ErrorOf(eggs.E("test", eggs.Stale, ""))}
			}
			blocks, reply.Puts = append(blocks, c.Block), append(reply.Puts, one)
		}
		r.mu.Lock()
		r.requests = append(r.requests, blocks)
		r.mu.Unlock()
		if req.GetPut() != nil {
			reply = reply.Puts[0]
		}
		if r.refuse != nil && r.refuse(blocks) != nil {
			reply = &wire.BlockReply{Error: wire.ErrorOf(r.refuse(blocks))}
		}
		time.Sleep(requestTime)
		if wire.WriteBlockFrame(conn, reply) != nil {
			return
		}
	}
}

// start begins the puts of the blocks from to last, one after the other.
func (r *putRig) start(ctx context.Context, from, last uint64, pages int) {
	for block := from; block <= last; block++ {
		r.wg.Go(func() {
			fill := func(n int) []byte { return bytes.Repeat([]byte{byte(block)}, n) }
			cert := &wire.Certificate{Disk: 1, Block: block, Size: uint32(pages * eggs.PageSize)}
			_, err := r.c.Put(ctx, cert, fill(4*pages), [][]byte{fill(int(cert.Size))}, FreeSpace)
			r.mu.Lock()
			defer r.mu.Unlock()
			r.errs[block] = err
		})
		synctest.Wait()
	}
}

// want waits for all puts. It checks how many blocks each request had, and which puts have failed.
func (r *putRig) want(failed map[uint64]eggs.Kind, sizes map[int]int) {
	r.Helper()
	r.wg.Wait()
	for block, err := range r.errs {
		if kind, fails := failed[block]; fails != (err != nil) || fails && eggs.KindOf(err) != kind {
			r.Errorf("block %d: %v", block, err)
		}
	}
	got := map[int]int{}
	for _, blocks := range r.requests {
		got[len(blocks)]++
	}
	if !reflect.DeepEqual(got, sizes) {
		r.Errorf("the requests were %v; want these numbers by size: %v", r.requests, sizes)
	}
}

func TestWaitingPutsShareARequest(t *testing.T) {
	runPuts(t, func(r *putRig) {
		r.stale = 4
		r.start(r.Context(), 1, 7, 1)
		r.want(map[uint64]eggs.Kind{4: eggs.Stale}, map[int]int{1: 2, 5: 1})
	})
}

func TestGather(t *testing.T) {
	for say, x := range map[string]struct {
		announced, puts, pages int
		sizes                  map[int]int
	}{
		"all arrive":      {5, 5, 1, map[int]int{5: 1}},
		"one is missing":  {6, 5, 1, map[int]int{5: 1}},
		"one more":        {4, 5, 1, map[int]int{4: 1, 1: 1}},
		"too many bytes":  {10, 10, 63, map[int]int{8: 1, 2: 1}},
		"too many blocks": {130, 130, 1, map[int]int{128: 1, 2: 1}},
	} {
		t.Run(say, func(t *testing.T) {
			runPuts(t, func(r *putRig) {
				r.start(r.c.Gather(r.Context(), x.announced), 1, uint64(x.puts), x.pages)
				r.want(nil, x.sizes)
			})
		})
	}
}

// TestCanceledPut: the others succeed, whether the canceled put sends their request, is part of it, or still waits.
func TestCanceledPut(t *testing.T) {
	for say, x := range map[string]struct {
		canceled uint64
		after    time.Duration
		sizes    map[int]int
	}{
		"the sender":    {3, requestTime * 3 / 2, map[int]int{1: 4, 3: 1}},
		"another":       {4, requestTime * 3 / 2, map[int]int{1: 4, 3: 1}},
		"a waiting one": {4, requestTime / 2, map[int]int{1: 2, 2: 1}},
	} {
		t.Run(say, func(t *testing.T) {
			runPuts(t, func(r *putRig) {
				ctx, cancel := context.WithTimeout(r.Context(), x.after)
				defer cancel()
				r.start(r.Context(), 1, x.canceled-1, 1)
				r.start(ctx, x.canceled, x.canceled, 1)
				r.start(r.Context(), x.canceled+1, 5, 1)
				r.want(map[uint64]eggs.Kind{x.canceled: eggs.Canceled}, x.sizes)
			})
		})
	}
}

// TestPutCanceledWhileConnecting: the other puts of its request are sent again. They used to fail with Unavailable, so
// that their callers avoided a healthy disk.
func TestPutCanceledWhileConnecting(t *testing.T) {
	runPuts(t, func(r *putRig) {
		r.dial = requestTime
		all := r.c.Gather(r.Context(), 2)
		ctx, cancel := context.WithTimeout(all, r.dial/2)
		defer cancel()
		r.start(all, 1, 1, 1)
		r.start(ctx, 2, 2, 1)
		r.wg.Wait()
		if r.errs[1] != nil || r.errs[2] == nil {
			r.Errorf("the errors are %v; want one for block 2 only", r.errs)
		}
	})
}

// TestRefusedJoinedPuts: an error of the disk is that of all blocks. One that may concern a single block is not.
func TestRefusedJoinedPuts(t *testing.T) {
	for kind, x := range map[eggs.Kind]struct {
		failed map[uint64]eggs.Kind
		sizes  map[int]int
	}{
		eggs.NoSpace:     {map[uint64]eggs.Kind{1: eggs.NoSpace, 2: eggs.NoSpace}, map[int]int{2: 2}},
		eggs.Permission:  {nil, map[int]int{2: 2, 1: 2}},
		eggs.Unsupported: {nil, map[int]int{2: 1, 1: 4}}, // a disk without segments, such as one on ZFS
	} {
		runPuts(t, func(r *putRig) {
			r.refuse = func(blocks []uint64) error {
				if len(blocks) == 1 || blocks[0] != 1 {
					return nil
				}
				return eggs.E("test", kind, "")
			}
			r.start(r.c.Gather(r.Context(), 2), 1, 2, 1)
			r.wg.Wait()
			r.start(r.c.Gather(r.Context(), 2), 3, 4, 1)
			r.want(x.failed, x.sizes)
		})
	}
}

// TestBusyDiskHoldsUpNoPut: a put that gives up must know that the disk was busy, or its caller would avoid the disk.
func TestBusyDiskHoldsUpNoPut(t *testing.T) {
	runPuts(t, func(r *putRig) {
		r.refuse = func([]uint64) error { return eggs.E("test", eggs.Busy, "") }
		ctx, cancel := context.WithTimeout(r.Context(), time.Second)
		defer cancel()
		r.start(ctx, 1, 6, 1)
		r.wg.Wait()
		for block, err := range r.errs {
			if !IsBusy(err) {
				r.Errorf("block %d: %v, want a busy disk", block, err)
			}
		}
	})
}

// TestPutRemembersBusyDisk: the stall timers of a batch fire one after the other. The first ends the shared request,
// and the other puts used to forget that the disk was busy when they were sent again.
func TestPutRemembersBusyDisk(t *testing.T) {
	runPuts(t, func(r *putRig) {
		r.refuse = func([]uint64) error { return eggs.E("test", eggs.Busy, "") }
		all := r.c.Gather(r.Context(), 3)
		for block := range uint64(3) {
			ctx, cancel := context.WithTimeout(all, time.Second+time.Duration(block)*requestTime/4)
			defer cancel()
			r.start(ctx, block+1, block+1, 1)
		}
		r.wg.Wait()
		for block, err := range r.errs {
			if !IsBusy(err) || eggs.KindOf(err) != eggs.Canceled {
				r.Errorf("block %d: %v, want a canceled put to a busy disk", block, err)
			}
		}
	})
}
