package vfs

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/spool"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// runWaiting runs a test on a mount that waits for the cluster without limit, as it does by default.
func runWaiting(t *testing.T, changeable bool, test func(*testFS)) {
	p := memcluster.Policy(24*time.Hour, 0)
	p.Files = filesTag(changeable).Files
	runOnNodes(t, memcluster.Config{Nodes: 3, Disks: 3}, client.Options{}, p, func(m *testFS) {
		m.options.Timeout = client.NoTimeout
		test(m.second())
	})
}

// stayAway lets time pass for a cluster that the mount can't reach.
func (m *testFS) stayAway(d time.Duration) {
	m.partition(true)
	time.Sleep(time.Minute)
	m.world.Advance(d)
	for range 2 {
		m.collect()
	}
}

func (m *testFS) leavesNothing() {
	m.t.Helper()
	time.Sleep(time.Second)
	memcluster.Empty(m.t, m.other, eggs.Root)
	for range 2 {
		m.world.Advance(100 * time.Hour)
		for range 3 {
			m.collect()
		}
	}
	m.world.NothingLeft(m.other)
}

// After three hours without a network, close(2) gave ENOENT: the collector had ended the checkpoint. Here the network
// goes after each request of a job in turn, before its answer.
func TestJobOutlastsAbsence(t *testing.T) {
	needs.Time(t)
	const step = 200_000 // three spans and a short one
	for _, header := range []bool{false, true} {
		for request, interrupted := int64(1), true; interrupted; request += int64(seed.Sample(t, 4, 1)) {
			runWaiting(t, false, func(m *testFS) {
				h := m.open("f", unix.O_WRONLY|unix.O_TRUNC)
				m.writeNumbered(h, 0, step, 1)
				m.saveAsReader(h)
				var count atomic.Int64
				var outage sync.WaitGroup
				m.world.AfterRequest(func(method wire.Method) {
					if method == wire.MethodShard && count.Add(1) == request {
						m.partition(true)
						outage.Go(func() {
							m.stayAway(5 * time.Hour)
							m.partition(false)
						})
					}
				})
				defer outage.Wait()
				if header {
					m.writeNumbered(h, 0, 8, 1)
				}
				m.writeNumbered(h, step, 2*step, 1)
				m.saveAsReader(h)
				m.writeNumbered(h, 2*step, 2*step+8, 1)
				m.saveAsReader(h)
				m.world.AfterRequest(nil)
				interrupted = count.Load() >= request
				outage.Wait()
				m.closeFile(h)
				m.hasNumbered("f", 2*step+8)
				m.leavesNothing()
			})
			if t.Failed() {
				t.Fatalf("after request %d; header: %t", request, header)
			}
		}
	}
}

// A checkpoint waits for as long as its unfinished version is retained, and replaces no newer file.
func TestCheckpointWaitsWhileRetained(t *testing.T) {
	needs.Time(t)
	const size = 4 * spool.MinMemory
	for _, changeable := range []bool{false, true} {
		for _, event := range []string{"nothing", "expiry", "another writer"} {
			t.Run(fmt.Sprint(event, ", changeable=", changeable), func(t *testing.T) {
				runWaiting(t, changeable, func(m *testFS) {
					m.putElsewhere("f", "old")
					h := m.open("f", unix.O_WRONLY|unix.O_TRUNC)
					m.writeNumbered(h, 0, 2<<20, 1)
					m.pollWhenOld()
					if !changeable { // a changeable file would be published now
						m.writeNumbered(h, 0, 8, 1)
					}
					m.stayAway(3 * time.Hour)
					m.stayAway(20 * time.Hour)
					want := "old"
					switch event {
					case "expiry":
						m.stayAway(5 * time.Hour)
						m.collect()
						atMost(m, "blocks", m.world.Blocks(), 0)
					case "another writer":
						want = "newer"
						m.putElsewhere("f", want)
					}
					m.partition(false)
					time.Sleep(time.Minute)
					err := h.Write(Caller{}, numbered(2<<20, 2<<20+size, 1), 2<<20, unix.O_WRONLY, false)
					err = cmp.Or(err, h.Flush(Caller{}, 0))
					h.Release()
					if event == "nothing" {
						m.ok(err)
						m.hasNumbered("f", 2<<20+size)
					} else {
						m.published("f", want)
					}
					if event == "expiry" {
						m.fails("close", err, eggs.Expired)
					}
					m.leavesNothing()
				})
			})
		}
	}
}

// blocksOutside counts the stored blocks that are in no certified span of a file.
func (m *testFS) blocksOutside(file eggs.InodeID) int {
	spans, _, err := m.other.BlockSpans(m.ctx, file, 0)
	m.ok(err)
	return m.world.Blocks() - len(spans)*len(spans[0].Blocks)
}

// The last span of a slow stream stayed uncertified, and so outside repair, for up to 20 minutes.
func TestIdleStreamCertifiesItsSpans(t *testing.T) {
	runWaiting(t, false, func(m *testFS) {
		h := m.open("f", unix.O_WRONLY|unix.O_TRUNC)
		m.writeNumbered(h, 0, 1<<20, 1)
		time.Sleep(11 * time.Second)
		atMost(m, "blocks outside repair", m.blocksOutside(h.file.writer.ID()), 0)
		m.closeFile(h)
	})
}

// A mount that has died within a span must not hold up a drain for the whole retention period.
func TestUncertifiedSpanLapsesForDrain(t *testing.T) {
	runWaiting(t, false, func(m *testFS) {
		m.writeNumbered(m.open("f", unix.O_WRONLY|unix.O_TRUNC), 0, 1<<20, 1)
		time.Sleep(time.Second)
		m.stayAway(3 * time.Hour)
		versions, err := m.other.Versions(m.ctx, eggs.Root, "f")
		m.ok(err)
		if m.blocksOutside(versions[0].Target) == 0 {
			t.Error("the uncertified spans have not waited for their writer")
		}
		for _, d := range m.world.Disks() {
			m.world.SetDisk(m.ctx, m.other, d.ID, "draining")
		}
		m.collect()
		atMost(m, "blocks outside repair", m.blocksOutside(versions[0].Target), 0)
	})
}

// A lost checkpoint fails fsync(2) and close(2), unless the mount still has all bytes and sends them again.
func TestLostCheckpoint(t *testing.T) {
	for _, size := range []int64{spool.MinMemory / 2, 2 << 20} {
		for _, syncs := range []bool{false, true} {
			for _, header := range []bool{false, true} {
				runWaiting(t, false, func(m *testFS) {
					h := m.open("f", unix.O_WRONLY|unix.O_TRUNC)
					m.writeNumbered(h, 0, size, 1)
					m.saveAsReader(h)
					m.world.LoseContent(m.other, h.file.writer.ID(), true)
					if header {
						m.writeNumbered(h, size-8, size, 1)
					}
					check := func(call string, err error) {
						if size > spool.MinMemory {
							m.fails(call, err, eggs.IO)
						} else {
							m.ok(err)
						}
					}
					if syncs {
						check("fsync", h.Fsync())
					}
					check("close", h.Flush(Caller{}, 0))
					if size < spool.MinMemory {
						m.hasNumbered("f", size)
					} else if v, err := m.other.Versions(m.ctx, eggs.Root, "f"); len(v) != 1 || v[0].Attr.Size != size {
						t.Errorf("what is left was not archived: %+v, %v", v, err)
					}
				})
			}
		}
	}
}

// A stream without a certified span has nothing to archive, and was discarded.
func TestAbsenceWithinFirstSpan(t *testing.T) {
	runWaiting(t, false, func(m *testFS) {
		h := m.open("f", unix.O_WRONLY|unix.O_TRUNC)
		m.writeNumbered(h, 0, 100_000, 1)
		time.Sleep(time.Second)
		m.stayAway(3 * time.Hour)
		m.has("f", "")
		m.partition(false)
		m.closeFile(h)
		m.hasNumbered("f", 100_000)
	})
}
