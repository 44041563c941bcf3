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

// A write-once replacement stays invisible. After its mount has died, its last checkpoint becomes the only unfinished
// version.
func TestCheckpointOutlastsMount(t *testing.T) {
	needs.Time(t)
	for _, size := range []int{10, 10_000, 3 * spool.MinMemory} {
		runInCluster(t, client.Options{}, filesTag(false), func(m *testFS) {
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

// A sequential copy stays invisible under both policies, also if it sets the size first. It is checkpointed instead.
func TestCopyStaysInvisible(t *testing.T) {
	needs.Time(t)
	part := strings.Repeat("c", writeback.LogBytes+1)
	for _, size := range []uint64{0, uint64(2 * len(part))} {
		underBothPolicies(t, func(m *testFS) {
			m.putElsewhere("f", "old")
			h := m.open("f", unix.O_WRONLY|unix.O_TRUNC)
			_, err := m.SetAttr(Caller{}, h.node, h, &size, client.SetAttr{})
			m.ok(err)
			for i := range 2 {
				m.writeAt(h, i*len(part), part)
				m.pollWhenOld()
			}
			time.Sleep(time.Second)
			m.partition(true)
			m.world.Advance(20 * time.Hour)
			m.collect()
			m.has("f", "old", part+part)
		})
	}
}

// A job that updates its header is published, and the earlier result stays as an old version. A rerun used to show that
// result until its close, and a fast first run had no name.
func TestRerunIsWrittenBackLikeFirstRun(t *testing.T) {
	needs.Time(t)
	for size, delay := range map[int]time.Duration{10: writeback.LogInterval, writeback.LogBytes: writeback.MaxAge} {
		for _, name := range []string{"first", "again"} {
			runChangeable(t, func(m *testFS) {
				m.putElsewhere("again", "earlier")
				h, record := m.open(name, unix.O_RDWR|unix.O_TRUNC), strings.Repeat("r", size)
				for i, pause := range []time.Duration{delay, writeback.MaxAge} {
					m.writeAt(h, i*size, record)
					m.writeAt(h, 0, fmt.Sprint(i))
					time.Sleep(pause)
					m.Poll()
					m.has(name, fmt.Sprint(i)+strings.Repeat(record, i+1)[1:])
				}
				time.Sleep(2 * eggs.ThinAfter)
				m.collect()
				if name == "again" && !m.hasVersion(name, "earlier") {
					m.t.Error("the earlier result is gone")
				}
			})
		}
	}
}

// A log keeps a version for each minute. Its versions used to be interim, like those of a file with a header.
func TestLogIsThinnedByMinute(t *testing.T) {
	const minutes = 8
	runChangeable(t, func(m *testFS) {
		appended := m.open("appended", toAppend)
		redirected, table := m.open("redirected", unix.O_WRONLY|unix.O_TRUNC), m.open("table", unix.O_RDWR|unix.O_TRUNC)
		for i := range 2 * minutes {
			m.append(appended, "l")
			m.writeAt(redirected, i, "l")
			m.writeAt(table, i, "r")
			if i%4 == 0 {
				m.writeAt(table, 0, "h")
			}
			m.pollWhenOld()
		}
		time.Sleep(2 * eggs.ThinAfter)
		m.collect()
		for _, name := range []string{"appended", "redirected"} {
			if n := m.countVersions(name); n < minutes || n > minutes+2 {
				m.t.Errorf("%s has %d versions after %d minutes", name, n, minutes)
			}
		}
		atMost(m, "versions of the file with a header", m.countVersions("table"), 3)
	})
}

// A job stores a value in each of many series, and rewrites 64 KiB or a whole chunk for it, as HDF5 does. Each writeback
// used to send the whole file.
func TestWritebackOfSeriesFollowsChanges(t *testing.T) {
	needs.Time(t)
	const series, stride, step = 70, 150_000, 1000
	for fill, window := range map[string]int{"f": stride, "\x00": 64 << 10} {
		underBothPolicies(t, func(m *testFS) {
			m.ok(m.other.SetPolicy(m.ctx, eggs.Root, &wire.Policies{
				Span:   &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: 32 << 20, D: 1}}},
				Inline: &wire.InlinePolicy{MaxSize: 16 << 10},
			}, 0))
			m.options.Network = &countingNetwork{Network: m.options.Network}
			m = m.second()
			h, content := m.open("f", unix.O_RDWR|unix.O_TRUNC), []byte(strings.Repeat(fill, series*stride))
			m.writeAt(h, 0, string(content))
			for i := range 10 {
				before := m.bytesSent()
				for off := i * step; off < len(content); off += stride {
					copy(content[off:], numbered(int64(off), int64(off+step), 1))
					m.writeAt(h, off, string(content[off:min(off+window, len(content))]))
				}
				time.Sleep(time.Minute) // for the pause
				m.pollWhenOld()
				if sent := m.bytesSent() - before; sent < series*step || i > 1 && sent > series*stride/3 {
					m.t.Errorf("writeback %d has sent %d bytes", i, sent)
				}
			}
			m.closeFile(h)
			m.has("f", string(content))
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
		atMost(m, "bytes stored", stored, (16+*jobHours)*plain/8) // two copies, and an eighth for each hourly version
		atMost(m, "versions", m.countVersions("f"), 2+*jobHours)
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
