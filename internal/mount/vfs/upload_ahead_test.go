package vfs

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// runWithSpans runs a test in a changeable directory with spans of some size. They have no parity, so separate files
// would send exactly their size in blocks.
func runWithSpans(t *testing.T, span int64, test func(*testFS)) {
	runInCluster(t, client.Options{}, &wire.Policies{
		Files: &wire.FilesPolicy{Changeable: true},
		Span:  &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: uint64(span), D: 4}}},
	}, func(m *testFS) {
		m.options.Network = &countingNetwork{Network: m.options.Network}
		test(m.second())
	})
}

// numbered returns up to 1 MiB of the range [from, to) of a file in which no two words are equal.
func numbered(from, to int64, generation byte) []byte {
	p := make([]byte, min(to-from, 1<<20))
	for i := 0; i < len(p); i += 8 {
		binary.LittleEndian.PutUint64(p[i:], uint64(from+int64(i))<<8|uint64(generation))
	}
	return p
}

func (m *testFS) writeNumbered(h *Handle, from, to int64, generation byte) {
	m.t.Helper()
	for ; from < to; from += 1 << 20 {
		m.ok(h.Write(Caller{}, numbered(from, to, generation), from, unix.O_RDWR, false))
	}
}

// hasNumbered checks that a published file is of generation 1.
func (m *testFS) hasNumbered(name string, size int64) {
	m.t.Helper()
	e, err := m.other.Lookup(m.ctx, eggs.Root, name)
	m.ok(err)
	r, err := m.other.Open(m.ctx, e.Target)
	m.ok(err)
	defer r.Close()
	got := make([]byte, 1<<20)
	for off := int64(0); off < size; off += 1 << 20 {
		if n, err := r.ReadAt(got, off); !bytes.Equal(got[:n], numbered(off, size, 1)) || r.Size() != size {
			m.t.Fatalf("%s differs after offset %d (%v); it has %d bytes, want %d", name, off, err, r.Size(), size)
		}
	}
}

func uploadAheadOf(h *Handle) error {
	h.file.io.Lock()
	defer h.file.io.Unlock()
	return h.file.uploadAhead()
}

// countingNetwork counts the bytes that clients send on their connections, including requests.
type countingNetwork struct {
	wire.Network
	sent atomic.Int64
}

type countingConn struct {
	net.Conn
	sent *atomic.Int64
}

func (n *countingNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := n.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return countingConn{c, &n.sent}, nil
}

func (c countingConn) Write(p []byte) (int, error) {
	c.sent.Add(int64(len(p)))
	return c.Conn.Write(p)
}

// bytesSent returns what the mounts of runWithSpans have sent.
func (m *testFS) bytesSent() int64 { return m.options.Network.(*countingNetwork).sent.Load() }

// rankJob is four mounts that each write a part of one file, after a header that the first one rewrites last.
type rankJob struct {
	begins string   // the file is "empty", has a "prefix", is "extended", or has "old" content
	order  [4]int64 // of the closes
	serial bool     // each rank opens the file after the previous one has closed it
}

func (j rankJob) run(m *testFS, part int64) {
	const header = 2144
	size := header + 4*part
	h := m.open("f", unix.O_RDWR)
	switch j.begins {
	case "prefix":
		m.writeNumbered(h, 0, 2<<20, 2)
	case "extended":
		m.truncateTo(h, uint64(size))
	case "old":
		m.writeNumbered(h, 0, size, 2)
	}
	m.closeFile(h)
	m.config.Limits.SpillMax = 2 * size
	start, inTurn := m.bytesSent(), int64(0)
	var open []*Handle
	for _, rank := range j.order {
		mount := m.second()
		defer mount.Close()
		h := mount.open("f", unix.O_RDWR)
		if rank == 0 {
			m.writeNumbered(h, 0, header, 3)
		}
		m.writeNumbered(h, header+rank*part, header+(rank+1)*part, 1)
		if rank == 0 {
			m.writeNumbered(h, 0, header, 1)
		}
		m.ok(uploadAheadOf(h))
		open = append(open, h)
		if j.serial || len(open) == len(j.order) {
			before := m.bytesSent()
			for _, h := range open {
				m.closeFile(h)
			}
			inTurn += m.bytesSent() - before
			open = nil
		}
	}
	total, late := float64(m.bytesSent()-start)/float64(size), float64(inTurn)/float64(size)
	m.t.Logf("sent %.3f times the file, %.3f in the closes", total, late)
	if total < 1 || total > 1.2 || late > 0.15 {
		m.t.Error("want 1 to 1.2, and at most 0.15")
	}
	m.hasNumbered("f", size)
}

// TestRanksUploadOnce: mounts that write parts of one file send little more than the file, and most of it before they
// publish. Each used to read its part back and send it again, along with the parts in holders that looked unused.
func TestRanksUploadOnce(t *testing.T) {
	needs.Time(t)
	run := func(j rankJob, part int64) {
		t.Run(fmt.Sprint(part>>20, "MiB", j), func(t *testing.T) {
			runWithSpans(t, part/8, func(m *testFS) { j.run(m, part) })
		})
	}
	orders := [][4]int64{{0, 1, 2, 3}, {3, 2, 1, 0}, {2, 0, 3, 1}}
	for i, begins := range []string{"empty", "prefix", "extended", "old"} {
		run(rankJob{begins, orders[i%3], false}, 40<<20)
		run(rankJob{begins, orders[(i+1)%3], false}, 40<<20)
		run(rankJob{begins, [4]int64{1, 3, 0, 2}, true}, 40<<20)
	}
	defer debug.SetGCPercent(debug.SetGCPercent(20)) // the disks are in memory
	run(rankJob{"extended", [4]int64{0, 1, 3, 2}, false}, 256<<20)
}

// TestReplaySharesStream: a write conflict does not send a stream again, even without uploadAhead.
func TestReplaySharesStream(t *testing.T) {
	runWithSpans(t, 1<<20, func(m *testFS) {
		const part = 8<<20 + 8
		mine, theirs := m.open("f", unix.O_RDWR), m.second().open("f", unix.O_RDWR)
		m.writeNumbered(mine, part, 2*part, 1)
		m.writeNumbered(theirs, 0, part, 1)
		m.closeFile(theirs)
		m.closeFile(mine)
		if sent := m.bytesSent(); sent > 2*part+1<<20 {
			m.t.Errorf("sent %d bytes for a file of %d", sent, 2*part)
		}
		m.hasNumbered("f", 2*part)
	})
}

// TestUploadAheadFails: neither a stream nor a spill file loses bytes when the upload fails, or expires afterwards.
func TestUploadAheadFails(t *testing.T) {
	needs.Time(t)
	const size = 5<<20 + 512<<10
	for name, first := range map[string]int64{"stream": 0, "spill file": 2 << 20} {
		t.Run(name, func(t *testing.T) {
			runWithSpans(t, 1<<20, func(m *testFS) {
				h := m.open("f", unix.O_RDWR)
				m.truncateTo(h, size)
				m.writeNumbered(h, first, size, 1)
				m.writeNumbered(h, 0, first, 1)
				time.Sleep(time.Second) // for the stream's own uploads
				m.partition(true)
				if uploadAheadOf(h) == nil {
					m.t.Error("the upload succeeded in an outage")
				}
				m.partition(false)
				time.Sleep(10 * time.Second)
				m.hook.Fail("Write", "", eggs.IO)
				m.fails("upload", uploadAheadOf(h), eggs.IO)
				m.hook.Set(nil)
				if first > 0 {
					m.ok(uploadAheadOf(h))
					m.partition(true)
					time.Sleep(3 * time.Hour)
					m.partition(false)
					time.Sleep(time.Minute)
				}
				m.closeFile(h)
				m.hasNumbered("f", size)
			})
		})
	}
}

// TestUploadAheadSkipsScatteredChanges: short runs would each cost an extent.
func TestUploadAheadSkipsScatteredChanges(t *testing.T) {
	runWithSpans(t, 1<<20, func(m *testFS) {
		h := m.open("f", unix.O_RDWR)
		m.truncateTo(h, 12<<20)
		for off := int64(10 << 20); off >= 0; off -= 2 << 20 {
			m.writeNumbered(h, off, off+1<<20, 1)
		}
		m.hook.Fail("Create", scratchName, eggs.IO)
		m.ok(uploadAheadOf(h))
		m.closeFile(h)
	})
}
