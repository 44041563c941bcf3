package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// cable is a network that loses all packets while it is cut.
type cable struct {
	wire.Network
	cut atomic.Bool
}

type cableConn struct {
	net.Conn
	of *cable
}

func (c *cable) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if c.cut.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	conn, err := c.Network.Dial(ctx, addr)
	return cableConn{conn, c}, err
}

func (c cableConn) Write(b []byte) (int, error) {
	if c.of.cut.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c cableConn) Read(b []byte) (n int, err error) {
	for {
		n, err = c.Conn.Read(b)
		if err != nil || !c.of.cut.Load() {
			return n, err
		}
	}
}

// TestWriteBehindPartition: a client with pending changes is partitioned. Others proceed without much delay, and see
// each of its files whole or not at all. When it reconnects it reports what it has lost.
func TestWriteBehindPartition(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		c := &cable{Network: x.w.Network}
		x.wb = x.w.ClientWith(client.Options{WriteBehind: true, Network: c})
		x.dir = mkdir(t, x.wb, eggs.Root, "alone")
		x.put("first")
		x.ok(x.wb.Sync(bg))
		c.cut.Store(true)
		for i := range 10 {
			x.put(fmt.Sprint("pending", i))
		}
		x.wantDeferred(11)
		ctx, cancel := context.WithTimeout(bg, 5*time.Second) // it would be 30 if they waited for the client
		defer cancel()
		a := memcluster.Put(t, x.other, x.dir, "pending3", 100)
		list, _, _, err := x.other.ReadDir(ctx, x.dir, 0, 100, true)
		x.ok(err)
		if len(list) != 2 {
			t.Errorf("others find %v", list)
		}
		c.cut.Store(false)
		err = x.wb.Sync(bg)
		if eggs.KindOf(err) != eggs.IO {
			t.Errorf("Sync does not say that a name was taken: %v", err)
		}
		for _, c := range []*client.Client{x.wb, x.other} {
			list, _, _, err = c.ReadDir(bg, x.dir, 0, 100, true)
			x.ok(err)
			if len(list) != 11 {
				t.Errorf("there are %d names after all", len(list))
			}
			for _, e := range list {
				data, err := contentOf(c, e.Target)
				if x.ok(err); e.Name == "pending3" && e.Target != a || e.Name != "pending3" && string(data) != e.Name {
					t.Errorf("%s is %v with %q", e.Name, e.Target, data)
				}
			}
		}
	})
}

// TestCloseWithoutQuorum: a client that closes while the cluster commits nothing reports the lost changes. No file is
// partial.
func TestCloseWithoutQuorum(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		var log bytes.Buffer
		x.wb = x.w.ClientWith(client.Options{
			WriteBehind: true, Timeout: time.Second, Logger: slog.New(slog.NewTextHandler(&log, nil)),
		})
		x.dir = mkdir(t, x.wb, eggs.Root, "alone")
		x.put("first")
		x.ok(x.wb.Sync(bg))
		release := x.hold()
		for i := range 10 {
			x.put(fmt.Sprint("pending", i))
		}
		defer func() { // eggsfuse may exit before they have failed
			if n := strings.Count(log.String(), "an acknowledged change is not committed yet"); n != 10 {
				t.Errorf("the log names %d pending changes", n)
			}
		}()
		if err := x.wb.Close(); eggs.KindOf(err) != eggs.IO || !strings.Contains(err.Error(), "lost") {
			t.Errorf("Close: %v", err)
		}
		release()
		list, _, _, err := x.other.ReadDir(bg, x.dir, 0, 100, true)
		x.ok(err)
		for _, e := range list {
			data, err := contentOf(x.other, e.Target)
			if x.ok(err); string(data) != e.Name {
				t.Errorf("%s has %q", e.Name, data)
			}
		}
	})
}

// TestWriteBehindLockedName: a transaction of the coordinator locks a name indefinitely. A write-behind client in that
// directory proceeds, lists it, and sees the transaction's outcome.
func TestWriteBehindLockedName(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		target := x.put("held")
		x.ok(x.wb.Sync(bg))
		step := uint32(0)
		do := func(v *wire.Verb) {
			t.Helper()
			step++
			r, err := x.w.Shard(x.dir.Shard()).Do(bg, &wire.ShardRequest{
				Shard: uint32(x.dir.Shard()), Fence: &wire.Fence{Transaction: 1 << 40, Step: step}, Verbs: []*wire.Verb{v},
			})
			if x.ok(err); r.Error != nil {
				t.Fatal(r.Error)
			}
		}
		do(&wire.Verb{Verb: &wire.Verb_LockEdge{
			LockEdge: &wire.LockEdge{Dir: uint64(x.dir), Name: "held", Target: uint64(target)},
		}})
		ctx, cancel := context.WithTimeout(bg, 10*time.Second)
		defer cancel()
		for i := range 20 {
			x.put(fmt.Sprint(i))
			for _, c := range []*client.Client{x.wb, x.other} {
				list, _, _, err := c.ReadDir(ctx, x.dir, 0, 100, true)
				if x.ok(x.count(i+2, len(list), err)); i%3 > 0 {
					break // so that the client gets its lease again
				}
			}
		}
		do(&wire.Verb{Verb: &wire.Verb_UnlockEdge{
			UnlockEdge: &wire.UnlockEdge{Dir: uint64(x.dir), Name: "held", Target: uint64(target), Moved: true},
		}})
		for _, c := range []*client.Client{x.wb, x.other} {
			if _, err := c.Lookup(ctx, x.dir, "held"); !errors.Is(err, eggs.NotExist) {
				t.Errorf("the name has moved: %v", err)
			}
			list, _, _, err := c.ReadDir(ctx, x.dir, 0, 100, true)
			x.ok(x.count(20, len(list), err))
		}
	})
}

// TestManyPendingFiles: one shard is unavailable, which delays all batches. Meanwhile another shard gets more files
// than a session may have unused ids.
func TestManyPendingFiles(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		// Entries of that version have the limit 4,096, which is quicker to reach.
		lowLimit := memcluster.Config{Network: inMemory(t), Protocol: wire.ManyRegistrationsVersion - 1}
		x := newWriteBehindTestOn(t, memcluster.New(t, lowLimit))
		stuck := x.dir
		for stuck.Shard() == x.dir.Shard() {
			stuck = mkdir(t, x.wb, eggs.Root, fmt.Sprint("stuck", stuck))
		}
		free := x.dir
		x.dir = stuck
		x.put("before")
		x.ok(x.wb.Sync(bg))
		x.put("behind")
		x.w.Lead(stuck.Shard().Group(), memcluster.Nobody)
		x.dir = free
		for i := range 6000 {
			x.put(fmt.Sprint(i))
		}
		x.w.Lead(stuck.Shard().Group(), 0)
		x.ok(x.wb.Sync(bg))
	})
}

// TestOneShardStuck: a shard has no quorum. Its pending changes stay bounded, and do not slow down other directories.
func TestOneShardStuck(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		x.put("first")
		x.ok(x.wb.Sync(bg))
		stuck, g := x.dir, x.dir.Shard().Group()
		memcluster.Apart(t, x.w.Client(), stuck) // the next directory is in another shard
		leader := x.w.Leader(g)
		x.w.Lead(g, memcluster.Nobody)
		for i := range 50 { // fewer than the ids that are leased
			x.put(fmt.Sprint("stuck", i))
		}
		time.Sleep(100 * time.Millisecond) // their batch is in flight
		for d := range 10 {
			x.dir = mkdir(t, x.wb, eggs.Root, fmt.Sprint("dir", d))
			for i := range 300 {
				x.put(fmt.Sprint(i))
			}
			list, _, _, err := x.other.ReadDir(bg, x.dir, 0, 1000, true)
			x.ok(x.count(300, len(list), err))
		}
		// A recall sends changes outside the batches. A mkdir waits for the batch that has those of its parent.
		x.dir = mkdir(t, x.wb, eggs.Root, "last")
		x.put("last")
		mkdir(t, x.wb, x.dir, "sub")
		x.wantDeferred(3052)
		x.w.Lead(g, leader)
		x.ok(x.wb.Sync(bg))
		list, _, _, err := x.other.ReadDir(bg, stuck, 0, 1000, true)
		x.ok(x.count(51, len(list), err))
	})
}

// TestAbortOfPendingFile: a mount aborts its writer when Sync fails after Close. That must not wait for the end of the
// outage, and the file is still committed afterwards.
func TestAbortOfPendingFile(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		x.put("first")
		x.ok(x.wb.Sync(bg))
		release := x.hold()
		w, err := x.wb.Create(bg, x.dir, "pending", client.CreateOptions{Mode: 0o644})
		x.ok(err)
		mustClose(t, w)
		if err := x.wb.Sync(bg); eggs.KindOf(err) != eggs.Timeout {
			t.Fatalf("Sync during the outage: %v", err)
		}
		w.Abort()
		release()
		x.ok(x.wb.Sync(bg))
		_, err = x.other.Lookup(bg, x.dir, "pending")
		x.ok(err)
	})
}
