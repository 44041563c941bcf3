package vfs

import (
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/spool"
)

// pollBetween sends a write request, starts a poll, and calls rest once the poll has ended or waits. The file has been
// open for long enough to count as a log, and has the published content "one\n".
func (m *testFS) pollBetween(flags uint32, first string, rest func(write func(string))) {
	m.t.Helper()
	h, off := m.open("out", flags), int64(0)
	write := func(s string) {
		m.ok(h.Write(Caller{}, []byte(s), off, flags, false))
		off += int64(len(s))
	}
	write("one\n")
	time.Sleep(pollInterval)
	m.Poll()
	write(first)
	done := make(chan struct{})
	go func() {
		defer close(done)
		m.Poll()
	}()
	synctest.Wait()
	m.published("out", "one\n")
	rest(write)
	<-done
}

// TestPollDuringSplitWrite: a poll does not publish the first request of a write(2) alone, and does not postpone a file
// whose last write really ends at a page boundary.
func TestPollDuringSplitWrite(t *testing.T) {
	toBoundary := strings.Repeat("a", os.Getpagesize()-len("one\n"))
	for name, flags := range map[string]uint32{"O_APPEND": toAppend, "no O_APPEND": unix.O_WRONLY} {
		t.Run(name+", split at a page", func(t *testing.T) {
			runChangeable(t, func(m *testFS) {
				m.pollBetween(flags, toBoundary, func(write func(string)) { write("b\n") })
				m.published("out", "one\n"+toBoundary+"b\n")
			})
		})
		t.Run(name+", not split", func(t *testing.T) {
			runChangeable(t, func(m *testFS) {
				m.pollBetween(flags, toBoundary, func(func(string)) {})
				m.published("out", "one\n"+toBoundary)
			})
		})
		t.Run(name+", split at the request size", func(t *testing.T) {
			runChangeable(t, func(m *testFS) {
				first := strings.Repeat("a", MaxWrite-len("one\n"))
				m.pollBetween(flags, first, func(write func(string)) { write("the rest\n") })
				m.published("out", "one\n") // it has grown too fast for a log
				m.Poll()
				m.published("out", "one\n"+first+"the rest\n")
			})
		})
	}
}

// TestSlowLogAppears: a log whose bursts all ended at a page boundary was never published, since each poll took the
// last record for the first part of a write(2).
func TestSlowLogAppears(t *testing.T) {
	record := strings.Repeat("a", os.Getpagesize()/8)
	for _, every := range []time.Duration{300 * time.Millisecond, 990 * time.Millisecond, 2 * time.Second} {
		t.Run(every.String(), func(t *testing.T) {
			runChangeable(t, func(m *testFS) {
				h, off := m.open("log", toAppend), int64(0)
				burst := func() {
					for range 8 {
						m.ok(h.Write(Caller{}, []byte(record), off, toAppend, false))
						off += int64(len(record))
					}
				}
				burst()
				var poll sync.WaitGroup
				poll.Go(m.Poll)
				for range 2 * splitWriteTime / every {
					time.Sleep(every)
					burst()
				}
				poll.Wait()
				if h.file.info().id == 0 {
					m.t.Error("the poll has published nothing")
				}
			})
		})
	}
}

// twoProcesses has the threads 10 to 19 in one process, and 20 to 29 in another.
type twoProcesses struct{ blind }

func (twoProcesses) ProcessOf(thread uint32) uint32 { return thread - thread%10 }
func (twoProcesses) SameProcess(a, b uint32) bool   { return a/10 == b/10 }
func (twoProcesses) MayOpenToWrite(uint32) bool     { return true }
func (p twoProcesses) Related(thread uint32, to []uint32) bool {
	return slices.ContainsFunc(to, func(other uint32) bool { return p.SameProcess(thread, other) })
}

// TestCloseOfSharedHandle: children share their parent's handle, and the exit of one published half of another's line.
// No close waits for its own thread.
func TestCloseOfSharedHandle(t *testing.T) {
	for name, c := range map[string]struct {
		writer, closer uint32
		waits          time.Duration
	}{
		"a sibling":             {writer: 10, closer: 20, waits: splitWriteTime},
		"the writer":            {writer: 10, closer: 10},
		"another pid namespace": {waits: splitWriteTime},
	} {
		t.Run(name, func(t *testing.T) {
			runChangeable(t, func(m *testFS) {
				m.procs = twoProcesses{}
				m.appendLine("log", "one\n")
				h, first := m.open("log", toAppend), strings.Repeat("a", os.Getpagesize()-len("one\n"))
				m.ok(h.Write(Caller{PID: c.writer}, []byte(first), int64(len("one\n")), toAppend, false))
				start := time.Now()
				m.ok(h.Flush(Caller{PID: c.closer}, 0))
				if waited := time.Since(start); waited < c.waits || waited > c.waits+fewRequests {
					m.t.Errorf("the close has waited for %v, want %v", waited, c.waits)
				}
				m.published("log", "one\n"+first)
			})
		})
	}
}

// TestReleaseBesideWaitingClose: while a close waits for a line's end, its handle counts as closed. The release of
// another handle then published the first half.
func TestReleaseBesideWaitingClose(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.appendLine("log", "one\n")
		shared, idle := m.open("log", toAppend), m.open("log", toAppend)
		m.ok(idle.Flush(Caller{}, 0))
		content := m.beginAppend(shared, "one\n", os.Getpagesize())
		var requests sync.WaitGroup
		requests.Go(func() { m.ok(shared.Flush(Caller{}, 0)) })
		synctest.Wait()
		requests.Go(idle.Release)
		time.Sleep(splitWriteTime / 2)
		m.published("log", "one\n")
		m.append(shared, "b\n")
		requests.Wait()
		m.published("log", content+"b\n")
	})
}

// TestCloseDuringStalledAppend: another program's close does not publish half of a line whose second request has been
// waiting behind a slow cluster operation.
func TestCloseDuringStalledAppend(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		writer, closer := m.open("log", toAppend), m.open("log", toAppend)
		m.append(closer, "one\n")
		content := m.beginAppend(writer, "one\n", os.Getpagesize())

		writer.file.io.Lock()
		var requests sync.WaitGroup
		requests.Go(func() { m.closeFile(closer) })
		synctest.Wait()
		requests.Go(func() { m.append(writer, "b\n") })
		time.Sleep(3 * splitWriteTime)
		writer.file.io.Unlock()
		requests.Wait()
		m.published("log", content+"b\n")
	})
}

// beginAppend sends the first request of an append that the kernel splits at offset end, and returns the content so far.
func (m *testFS) beginAppend(h *Handle, content string, end int) string {
	m.t.Helper()
	first := strings.Repeat("a", end-len(content))
	m.ok(h.Write(Caller{}, []byte(first), int64(len(content)), toAppend, false))
	return content + first
}

// TestCloseWaitsForAppend: a close waits for the rest of another program's append wherever the kernel has split it, also
// if a slow cluster operation begins meanwhile.
func TestCloseWaitsForAppend(t *testing.T) {
	for name, c := range map[string]struct {
		end   int
		stall time.Duration
	}{
		"at a page":           {os.Getpagesize(), 2 * pauseTime},
		"at the request size": {MaxWrite, 2 * pauseTime},
		"stalled":             {os.Getpagesize(), 3 * splitWriteTime},
	} {
		t.Run(name, func(t *testing.T) {
			runChangeable(t, func(m *testFS) {
				writer, closer := m.open("log", toAppend), m.open("log", toAppend)
				m.append(closer, "one\n")
				content := m.beginAppend(writer, "one\n", c.end)
				var requests sync.WaitGroup
				requests.Go(func() { m.closeFile(closer) })
				synctest.Wait()
				writer.file.io.Lock()
				time.Sleep(2 * pauseTime) // the close is ahead of the write in the queue
				requests.Go(func() { m.append(writer, "b\n") })
				time.Sleep(c.stall)
				writer.file.io.Unlock()
				requests.Wait()
				m.published("log", content+"b\n")
			})
		})
	}
}

// TestCloseBesideLargeAppends: a close does not wait for the end of a copy whose requests all may be incomplete.
func TestCloseBesideLargeAppends(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		writer, closer := m.open("log", toAppend), m.open("log", toAppend)
		m.append(closer, "one\n")
		content := m.beginAppend(writer, "one\n", MaxWrite)
		var closed atomic.Bool
		go func() {
			m.closeFile(closer)
			closed.Store(true)
		}()
		for range 4 {
			time.Sleep(splitWriteTime * 3 / 5)
			content = m.beginAppend(writer, content, len(content)+MaxWrite)
		}
		if !closed.Load() {
			m.t.Error("the close is still waiting")
		}
	})
}

// TestUnmapDuringSplitAppend: the end of a mapping publishes its changes once another program's append is complete.
func TestUnmapDuringSplitAppend(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.appendLine("log", "one\n")
		writer, mapping := m.open("log", toAppend), m.open("log", unix.O_RDWR)
		m.ok(mapping.Flush(Caller{}, 0))
		content := m.beginAppend(writer, "one\n", os.Getpagesize())
		m.ok(mapping.Write(Caller{}, []byte("ONE\n"), 0, unix.O_RDWR, true))
		var release sync.WaitGroup
		release.Go(mapping.Release)
		synctest.Wait()
		m.append(writer, "b\n")
		release.Wait()
		m.published("log", "ONE\n"+content[len("one\n"):]+"b\n")
	})
}

// TestPollDuringStalledWrite: a poll whose wait has expired does not publish ahead of a queued request.
func TestPollDuringStalledWrite(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		writer := m.open("log", toAppend)
		m.append(writer, "one\n")
		m.Poll()
		m.beginAppend(writer, "one\n", os.Getpagesize())
		var requests sync.WaitGroup
		requests.Go(m.Poll)
		synctest.Wait()
		writer.file.io.Lock()
		time.Sleep(2 * splitWriteTime)
		requests.Go(func() { m.append(writer, "b\n") })
		synctest.Wait()
		writer.file.io.Unlock()
		requests.Wait()
		m.published("log", "one\n")
	})
}

// TestRefusedWriteIsComplete: a program that retries a refused append does not delay the publish of its earlier lines.
func TestRefusedWriteIsComplete(t *testing.T) {
	page := os.Getpagesize()
	runInCluster(t, client.Options{}, quotaOf(uint64(page-10), true), func(m *testFS) {
		h := m.open("log", toAppend)
		m.ok(h.Write(Caller{}, make([]byte, page-20), 0, toAppend, false))
		m.fails("append", h.Write(Caller{}, make([]byte, 20), int64(page-20), toAppend, false), eggs.Quota)
		h.file.io.Lock()
		defer h.file.io.Unlock()
		if h.file.split.possible {
			t.Error("a poll would wait for the rest of the refused write")
		}
	})
}

// TestTruncateAfterAlignedAppend: truncate(2) does not wait for the rest of an append, which is complete by then.
func TestTruncateAfterAlignedAppend(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.appendLine("log", "one\n")
		h := m.open("log", toAppend)
		m.beginAppend(h, "one\n", os.Getpagesize())
		start := time.Now()
		m.ok(m.resizeNode(h.node, 0))
		if waited := time.Since(start); waited > fewRequests {
			m.t.Errorf("truncate waited for %v", waited)
		}
	})
}

// TestUnlockWaitsForAppend: an unlock published the first request of another program's append, and other mounts' lines
// came between the two parts. A program does not wait for its own append.
func TestUnlockWaitsForAppend(t *testing.T) {
	for name, c := range map[string]struct {
		unlocker uint32
		waits    time.Duration
	}{
		"another program": {20, splitWriteTime},
		"another thread":  {11, splitWriteTime},
		"the appender":    {10, 0},
	} {
		t.Run(name, func(t *testing.T) {
			runChangeable(t, func(m *testFS) {
				m.procs = twoProcesses{}
				m.appendLine("log", "one\n")
				h, first := m.open("log", toAppend), strings.Repeat("a", os.Getpagesize()-len("one\n"))
				lock := flock(1, true)
				lock.PID = c.unlocker
				m.tryLock(h, lock, nil)
				m.ok(h.Write(Caller{PID: 10}, []byte(first), int64(len("one\n")), toAppend, false))
				start := time.Now()
				m.ok(h.Unlock(lock))
				if waited := time.Since(start); waited < c.waits || waited > c.waits+fewRequests {
					t.Errorf("the unlock has waited for %v, want %v", waited, c.waits)
				}
				m.published("log", "one\n"+first)
			})
		})
	}
}

// sizedCalls shows every thread in a write(2) of one size.
type sizedCalls struct {
	blind
	size int
}

func (p sizedCalls) WriteSize(uint32) int64 { return int64(p.size) }

// TestStalledWriterKeepsItsLine: on an overloaded machine the second request of an append came seconds after the first.
// A recall had that one published meanwhile, and another mount's line came between the two.
func TestStalledWriterKeepsItsLine(t *testing.T) {
	page := os.Getpagesize()
	for name, requests := range map[string][]int{
		"two requests":   {page - len("one\n"), 2},
		"three requests": {page - len("one\n"), MaxWrite, 2},
	} {
		t.Run(name, func(t *testing.T) {
			runTwo(t, true, func(a, b *testFS) {
				h, line := a.open("log", toAppend), ""
				a.append(h, "one\n")
				for _, n := range requests {
					line += strings.Repeat("a", n)
				}
				a.procs = sizedCalls{size: len(line)}
				var other sync.WaitGroup
				off := int64(len("one\n"))
				for i, n := range requests {
					a.ok(h.Write(Caller{PID: 10}, []byte(line[:n]), off, toAppend, false))
					off += int64(n)
					if i == 0 {
						other.Go(func() { b.appendLine("log", "two\n") })
					}
					time.Sleep(splitWriteTime * 3 / 2)
				}
				other.Wait()
				a.closeFile(h)
				a.published("log", "one\n"+line+"two\n")
			})
		})
	}
}

// TestAppendOfKnownSize: a close does not wait after a complete append, nor without limit for an incomplete one.
func TestAppendOfKnownSize(t *testing.T) {
	for missing, waits := range map[int]time.Duration{0: 0, 1: maxStallTime} {
		runChangeable(t, func(m *testFS) {
			writer, closer := m.open("log", toAppend), m.open("log", toAppend)
			m.append(closer, "one\n")
			m.procs = sizedCalls{size: os.Getpagesize() - len("one\n") + missing}
			content, start := m.beginAppend(writer, "one\n", os.Getpagesize()), time.Now()
			m.closeFile(closer)
			if waited := time.Since(start); waited < waits || waited > waits+fewRequests {
				t.Errorf("with %d bytes missing, the close has waited for %v, want %v", missing, waited, waits)
			}
			m.published("log", content)
		})
	}
}

// TestPollWhileWriteAwaitsLease: the second request of a write(2) waited for another mount, and a poll published the
// first one alone.
func TestPollWhileWriteAwaitsLease(t *testing.T) {
	runTwo(t, true, func(a, b *testFS) {
		page := os.Getpagesize()
		x, y := a.open("f", unix.O_RDWR), b.open("f", unix.O_RDWR)
		b.writeAt(y, page, "-")
		a.writeAt(x, page-1, "A")
		y.file.io.Lock() // so it answers no recall
		var rest sync.WaitGroup
		rest.Go(func() { a.writeAt(x, page, "A") })
		time.Sleep(pauseTime)
		x.file.io.Lock()
		if x.file.awaitWriteEnd() {
			t.Error("the write counts as complete")
		}
		x.file.io.Unlock()
		y.file.io.Unlock()
		rest.Wait()
	})
}

// TestLineAwaitsLocalSpace: the second request of an append had to wait for local space, but counted as served. A
// recall published the first one meanwhile, and another mount's line came between the two.
func TestLineAwaitsLocalSpace(t *testing.T) {
	runTwo(t, true, func(a, b *testFS) {
		h, old := a.open("log", toAppend), strings.Repeat("one\n", 1<<18+1)
		a.append(h, old)
		a.ok(h.Fsync())
		end := int64(MaxWrite + os.Getpagesize())
		content, rest := a.beginAppend(h, old, int(end)), strings.Repeat("b", MaxWrite/2)+"\n"
		a.config.Limits.SpillMax = 4096
		if err := h.file.write(requester{h: h}, []byte(rest), end, true, false); !errors.Is(err, spool.ErrLocalSpace) {
			t.Fatalf("the second request has ended with %v", err)
		}
		var other sync.WaitGroup
		other.Go(func() {
			b.closeFile(b.open("log", unix.O_RDONLY)) // it asks for the lines
			b.appendLine("log", "two\n")
		})
		time.Sleep(splitWriteTime * 3 / 2)
		a.ok(h.Write(Caller{}, []byte(rest), end, toAppend, false))
		other.Wait()
		a.closeFile(h)
		a.published("log", content+rest+"two\n")
	})
}

// TestWriteOnceCloseAwaitsNoAppend: no other mount appends to a write-once file, so its last close does not wait for the
// rest of a write(2). During that wait another program could join the file, and be published half written.
func TestWriteOnceCloseAwaitsNoAppend(t *testing.T) {
	runWriteOnce(t, func(m *testFS) {
		h := m.open("f", toAppend|unix.O_CREAT)
		m.ok(h.Write(Caller{PID: 10}, make([]byte, MaxWrite), 0, toAppend, false))
		start := time.Now()
		m.ok(h.Flush(Caller{PID: 11}, 0))
		h.Release()
		if waited := time.Since(start); waited >= splitWriteTime {
			t.Errorf("close(2) has waited for %v of fake time", waited)
		}
	})
}
