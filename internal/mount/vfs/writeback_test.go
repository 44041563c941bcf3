package vfs

import (
	"flag"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/mount/spool"
	"eggsfs/internal/mount/writeback"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

var jobHours = flag.Int("job-hours", 4, "for how long the job of TestLongJob runs on the fake clock")

func (m *testFS) pollWhenOld() {
	time.Sleep(writeback.MaxAge)
	m.Poll()
}

func (m *testFS) collect() {
	m.t.Helper()
	_, err := gc.NewCollector(gc.Config{Client: m.other}).CollectAll(m.t.Context())
	m.ok(err)
}

func atMost[N int | int64](m *testFS, what string, got, most N) {
	m.t.Helper()
	if got > most {
		m.t.Errorf("%d %s, want at most %d", got, what, most)
	}
}

func underBothPolicies(t *testing.T, test func(*testFS)) {
	for _, changeable := range []bool{false, true} {
		t.Run(fmt.Sprint("changeable=", changeable), func(t *testing.T) {
			runInCluster(t, client.Options{}, filesTag(changeable), test)
		})
	}
}

func TestChangesInPlaceArePublishedByAge(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.putElsewhere("f", "0:")
		h := m.open("f", unix.O_RDWR)
		m.writeAt(h, 0, "1:a")
		time.Sleep(writeback.MaxAge - time.Second)
		m.writeAt(h, 0, "2:ab")
		m.Poll()
		m.published("f", "0:")
		time.Sleep(time.Second)
		m.Poll()
		m.published("f", "2:ab")
	})
}

// A replacement stays invisible. After its mount has died, its last checkpoint becomes the only unfinished version.
func TestCheckpointOutlastsMount(t *testing.T) {
	for _, size := range []int{10, 10_000, 3 * spool.MinMemory} {
		underBothPolicies(t, func(m *testFS) {
			m.putElsewhere("f", "old")
			h, record := m.open("f", unix.O_WRONLY|unix.O_TRUNC), strings.Repeat("r", size)
			for i := range 3 {
				m.writeAt(h, i*size, record)
				m.writeAt(h, 0, fmt.Sprint(i))
				m.pollWhenOld()
			}
			time.Sleep(time.Second)
			m.collect()
			m.has("f", "old")
			m.partition(true)
			m.world.Advance(20 * time.Hour)
			for range 2 {
				m.collect()
				m.has("f", "old", "2"+strings.Repeat(record, 3)[1:])
			}
		})
	}
}

func TestCheckpointEndsWithFile(t *testing.T) {
	underBothPolicies(t, func(m *testFS) {
		m.putElsewhere("f", "old")
		h, content := m.open("f", unix.O_WRONLY|unix.O_TRUNC), strings.Repeat("r", 3*spool.MinMemory)
		m.writeAt(h, 0, content)
		for _, outage := range []bool{false, true, false} {
			m.writeAt(h, 0, "h")
			m.partition(outage)
			m.pollWhenOld()
		}
		m.writeAt(h, 1, "i")
		m.closeFile(h)
		time.Sleep(time.Second)
		m.world.Advance(3 * time.Hour)
		m.collect()
		m.has("f", "hi"+content[2:])
	})
}

// Files with a header exceed the local space, also together and without a usable spill directory.
func TestWritersShareLocalSpace(t *testing.T) {
	const files, record, size = 4, 32 << 10, 1 << 20
	for _, dir := range []string{"", "missing"} {
		underBothPolicies(t, func(m *testFS) {
			limits := m.config.Limits
			limits.SpillMax, limits.SpillDir = 8*record, filepath.Join(limits.SpillDir, dir)
			var writers sync.WaitGroup
			for i := range files {
				h := m.open(fmt.Sprint(i), unix.O_WRONLY|unix.O_TRUNC)
				writers.Go(func() {
					for off := int64(0); off < size; off += record {
						m.writeNumbered(h, off, off+record, 1)
						m.writeNumbered(h, 0, 8, 1)
						atMost(m, "local bytes", limits.SpillUsed(), 2*limits.SpillMax)
					}
					m.has(fmt.Sprint(i), "")
					m.closeFile(h)
				})
			}
			writers.Wait()
			for i := range files {
				m.hasNumbered(fmt.Sprint(i), size)
			}
			atMost(m, "local bytes", limits.SpillUsed(), 0)
		})
	}
}

func TestWriteFailsIfSpaceCannotBeFreed(t *testing.T) {
	underBothPolicies(t, func(m *testFS) {
		m.config.Limits.SpillMax = 4096
		h := m.open("f", unix.O_WRONLY|unix.O_TRUNC)
		m.writeNumbered(h, 0, 8, 1)
		m.writeNumbered(h, 0, 1<<20, 1)
		m.partition(true)
		err := h.Write(Caller{}, []byte("x"), 1<<20, unix.O_WRONLY, false)
		m.partition(false)
		m.fails("the close after the failed write", h.Flush(Caller{}, 0), eggs.KindOf(err))
		m.has("f", "")
	})
}

func TestAppendCostsItsSize(t *testing.T) {
	runWithSpans(t, 32<<20, func(m *testFS) {
		m.config.Limits.FileMemory = 4 << 20
		old, line := strings.Repeat("o", 1e6), strings.Repeat("l", 80)
		m.putElsewhere("log", old)
		for range 100 {
			m.appendLine("log", line)
		}
		m.published("log", old+strings.Repeat(line, 100))
		atMost(m, "bytes sent", m.bytesSent(), 100*4096)
	})
}

// A job adds a record and updates its header each second. Neither the cost of a step nor what is retained grows out of
// proportion, and the version from before the job stays.
func TestLongJob(t *testing.T) {
	needs.Time(t)
	const record = 1000
	p := memcluster.Policy(0, 2)
	p.Files = filesTag(true).Files
	runInCluster(t, client.Options{}, p, func(m *testFS) {
		m.options.Network = &countingNetwork{Network: m.options.Network}
		m = m.second()
		m.putElsewhere("f", "before")
		h, size := m.open("f", unix.O_RDWR), int64(0)
		var sent [2]int64 // in each half of the time
		for hour := range *jobHours {
			before := m.bytesSent()
			for range time.Hour / writeback.MaxAge {
				for range writeback.MaxAge / time.Second {
					m.writeNumbered(h, size, size+record, 1)
					m.writeNumbered(h, 0, 8, 1)
					size += record
				}
				m.pollWhenOld()
			}
			sent[2*hour / *jobHours] += m.bytesSent() - before
			m.collect()
		}
		m.hasNumbered("f", size)
		time.Sleep(2 * eggs.ThinAfter)
		for range 3 {
			m.collect()
		}
		stored := m.world.BlockBytes()
		memcluster.Put(m.t, m.other, eggs.Root, "copy", int(size))
		plain := m.world.BlockBytes() - stored
		m.t.Logf("%d bytes: sent %d, stored %d in %d versions; a copy stores %d", size, sent, stored, m.countVersions("f"), plain)
		atMost(m, "bytes sent in the second half", sent[1], sent[0]*5/4)
		atMost(m, "bytes stored", stored, 2*plain)
		atMost(m, "versions", m.countVersions("f"), 2+*jobHours/24)
		if !m.hasVersion("f", "before") {
			m.t.Error("the version from before the job is gone")
		}
	})
}

func TestTruncationHasActor(t *testing.T) {
	runWithActors(t, func(m *testFS) {
		m.ok(m.backend.SetPolicy(m.ctx, eggs.Root, filesTag(true), 0))
		m.putElsewhere("f", "x")
		m.overwriteAs(numberedUser(7), "f")
		m.endedBy(eggs.Root, "f", 7)
	})
}

// What the shards have stored before protocol 24 keeps its meaning: the file goes on, and its versions are ordinary.
func TestWritebackAcrossProtocolSwitch(t *testing.T) {
	old := memcluster.Config{Protocol: wire.WritebackVersion - 1}
	runOnNodes(t, old, client.Options{}, filesTag(true), func(m *testFS) {
		m.putElsewhere("job", "0")
		m.putElsewhere("copy", "old")
		job, replacement := m.open("job", unix.O_RDWR), m.open("copy", unix.O_WRONLY|unix.O_TRUNC)
		m.writeAt(replacement, 0, "..")
		for i := range 6 {
			if i == 3 {
				m.world.Protocol = wire.WritebackVersion
			}
			m.writeAt(job, 0, fmt.Sprint(i+1))
			m.writeAt(replacement, 0, fmt.Sprint(i+1))
			time.Sleep(time.Minute)
			m.Poll()
		}
		time.Sleep(2 * eggs.ThinAfter)
		m.collect()
		for i, want := range []bool{true, true, true, true, false, false} {
			if m.hasVersion("job", fmt.Sprint(i)) != want {
				m.t.Errorf("version %d is retained: %t", i, !want)
			}
		}
		m.closeFile(replacement)
		m.has("copy", "6.")
	})
}

// A job that computes while the disks are full must not lose its stream to the checkpoint that fails meanwhile.
func TestIdleStreamSurvivesFailedCheckpoint(t *testing.T) {
	runInCluster(t, client.Options{}, filesTag(false), func(m *testFS) {
		h := m.open("f", unix.O_WRONLY|unix.O_TRUNC)
		m.writeNumbered(h, 0, 2<<20, 1)
		m.Poll()
		for _, err := range []error{eggs.NoSpace, nil} {
			for _, d := range m.world.Disks() {
				d.Fail(err)
			}
			m.pollWhenOld()
		}
		m.writeNumbered(h, 2<<20, 3<<20, 1)
		m.closeFile(h)
		m.hasNumbered("f", 3<<20)
	})
}

func TestCheckpointFollowsRename(t *testing.T) {
	runInCluster(t, client.Options{}, filesTag(false), func(m *testFS) {
		m.writeAt(m.open("f", unix.O_WRONLY|unix.O_TRUNC), 0, "data")
		m.pollWhenOld()
		m.ok(m.Rename(m.ctx, Caller{}, eggs.Root, "f", eggs.Root, "g", 0))
		m.Poll()
		m.pollWhenOld()
		m.partition(true)
		m.world.Advance(3 * time.Hour)
		m.collect()
		m.has("g", "", "data")
	})
}
