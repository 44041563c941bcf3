package raftgroup

import (
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/bigtree"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// meter counts what nodes send over the connections that they dial, and slows snapshots down.
type meter struct {
	bytes   atomic.Int64
	perByte time.Duration // of a snapshot
}

// tune gives a node ample free space and this meter.
func (m *meter) tune(c *Config) {
	c.freeSpace = func() int64 { return 1 << 40 }
	dial := c.Dial
	c.Dial = func(ctx context.Context, to eggs.NodeID) (net.Conn, error) {
		conn, err := dial(ctx, to)
		if err != nil {
			return nil, err
		}
		return &meteredConn{Conn: conn, meter: m}, nil
	}
}

type meteredConn struct {
	net.Conn
	meter             *meter
	greeted, snapshot bool
}

func (c *meteredConn) Write(b []byte) (int, error) {
	if !c.greeted {
		hello, err := parseGreeting(b[frameHeader:])
		c.greeted, c.snapshot = true, err == nil && hello.snapshot
	} else if c.snapshot {
		time.Sleep(time.Duration(len(b)) * c.meter.perByte)
	}
	c.meter.bytes.Add(int64(len(b)))
	return c.Conn.Write(b)
}

// shardWriter creates small files in the root directory, and counts the bytes of their entries.
type shardWriter struct {
	*Group
	t                 *testing.T
	shard             *raftshard.Shard
	session, sequence uint64
	bytes             int64
}

func (w *shardWriter) Propose(ctx context.Context, data []byte) (any, error) {
	w.bytes += int64(len(data))
	return w.Group.Propose(ctx, data)
}

func (w *shardWriter) do(verbs ...*wire.Verb) *wire.ShardReply {
	w.t.Helper()
	r := &wire.ShardRequest{Shard: uint32(eggs.Root.Shard()), Session: w.session, Verbs: verbs}
	if w.session != 0 {
		w.sequence++
		r.Sequence, r.Lowest = w.sequence, w.sequence
	}
	reply, err := w.shard.Do(w.t.Context(), r)
	require.NoError(w.t, err)
	require.NoError(w.t, reply.Error.AsError())
	return reply
}

// create makes files of a size, evenly over a time.
func (w *shardWriter) create(files, size int, over time.Duration) {
	w.t.Helper()
	data, random := make([]byte, size), rand.NewChaCha8([32]byte{byte(w.sequence)})
	for range files {
		random.Read(data)
		w.do(
			&wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{Mode: 0o644}}},
			&wire.Verb{Verb: &wire.Verb_AddInline{AddInline: &wire.AddInline{
				Data: data, Crc: crc32.Checksum(data, frameSums),
			}}},
			&wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{
				Dir: uint64(eggs.Root), Name: fmt.Sprint("new", w.sequence),
			}}},
		)
		time.Sleep(over / time.Duration(files))
	}
}

// largeShard is the size of a run of testLargeShard.
type largeShard struct {
	files        int // at the start
	writes, size int // files and their size: during the snapshot, and again during the restart
	limits       TruncateLimits
}

// A new replica gets one snapshot, though that outlasts every time-out and the log is truncated meanwhile. After a
// restart it gets only the entries that it missed.
func TestLargeShard(t *testing.T) {
	needs.Time(t)
	testLargeShard(t, largeShard{
		files: 2000, writes: 400, size: 1 << 10, limits: TruncateLimits{Limit: 100 << 10, Tail: 20 << 10},
	})
}

func testLargeShard(t *testing.T, size largeShard) {
	const streamBytes = 750 // of a file, about
	const transfer = installTime + time.Minute
	inBubble(t, func(t *testing.T) {
		id, sent := eggs.Root.Shard().Group(), &meter{perByte: transfer / time.Duration(size.files*streamBytes)}
		c := newTestCluster(t, 2, 0, func(c *Config) {
			sent.tune(c)
			c.Truncate, c.largeState = size.limits, 1
			c.Timers = Timers{Ping: 2 * time.Second, Silent: 8 * time.Second, Hung: time.Minute} // idle time is cheaper
		})
		key, err := auth.NewKey()
		require.NoError(t, err)
		start := func(x *testNode) (*Group, *raftshard.Machine) {
			x.start(nil)
			m := raftshard.NewMachine(eggs.Root.Shard(), key)
			g, err := x.host.Add(id, m)
			require.NoError(t, err)
			return g, m
		}
		first, second := c.nodes[0], c.nodes[1]
		seedShard(t, first, size.files)
		leader, machine := start(first)
		start(second)
		c.leader(id)
		w := &shardWriter{Group: leader, t: t}
		w.shard = raftshard.New(raftshard.Config{Shard: eggs.Root.Shard(), Group: w, Machine: machine})
		opened := w.do(&wire.Verb{Verb: &wire.Verb_OpenSession{OpenSession: &wire.OpenSession{}}})
		w.session = opened.Results[0].GetSessionOpened().Session
		catchUp := func() {
			t.Helper()
			if s := first.host.store; s.archive.Bytes() == 0 || s.log.Bytes() > 2*size.limits.Limit {
				t.Errorf("the archive has %d bytes, and the log %d", s.archive.Bytes(), s.log.Bytes())
			}
			for i := 0; leader.Lag(second.id) > 0; i++ {
				if i == 600 {
					t.Fatalf("the replica still lacks %d entries", leader.Lag(second.id))
				}
				w.create(1, size.size, time.Second)
			}
			wait.Until(t, "the archive is removed", func() bool { return first.host.store.archive.Bytes() == 0 })
		}

		began := time.Now()
		require.NoError(t, leader.AddLearner(t.Context(), second.id))
		w.create(size.writes, size.size, transfer*3/4)
		catchUp()
		took := time.Since(began)
		t.Logf("a new replica of %d files: %d bytes sent in %v of simulated time, with %d bytes of writes; "+
			"%d bytes on its disk", size.files, sent.bytes.Load(), took, w.bytes, second.host.store.state.Bytes())
		if took < installTime {
			t.Errorf("the transfer took only %v", took)
		}

		second.stop()
		sent.bytes.Store(0)
		w.bytes = 0
		w.create(size.writes, size.size, 2*time.Minute)
		follower, _ := start(second)
		catchUp()
		t.Logf("a restart: %d bytes missed, %d sent", w.bytes, sent.bytes.Load())
		if sent.bytes.Load() > 2*w.bytes {
			t.Error("that is more than twice as much")
		}
		if n := first.host.Stats().SnapshotsOut; n != 1 {
			t.Errorf("%d snapshots were sent", n)
		}
		require.NoError(t, leader.Promote(t.Context(), second.id))
		sameState(t, leader, follower)
	})
}

// seedShard makes a node the only voter of a shard with so many files.
func seedShard(t *testing.T, x *testNode, files int) {
	t.Helper()
	seed, err := NewSeed(x.dir, x.id, nil)
	require.NoError(t, err)
	view, err := seed.AddTables(eggs.Root.Shard().Group(), bigtree.Shard{Files: files, Sets: 10}.Fill)
	require.NoError(t, err)
	view.Close()
	require.NoError(t, seed.Close())
}

// sameState waits until a follower has applied what the leader has, and compares their states.
func sameState(t *testing.T, leader, follower *Group) {
	t.Helper()
	wait.Until(t, "all is applied", func() bool { return follower.AppliedIndex() == leader.AppliedIndex() })
	if a, b := leader.Hash(), follower.Hash(); a != b {
		t.Errorf("the replicas have the hashes %08x and %08x", a, b)
	}
}
