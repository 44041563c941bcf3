package vfs

import (
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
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

// TestPollDuringSplitWrite: a poll does not publish the first request of a write(2) alone, and postpones a file whose
// last write really ends at a page boundary only if that is an append, and only once.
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
				if flags == toAppend {
					time.Sleep(pollInterval)
					m.Poll()
				}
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

// TestPollDuringSlowAppend: on an overloaded machine, a poll published the first request of an append whose second one
// took longer than splitWriteTime. Another mount's lines then came between them.
func TestPollDuringSlowAppend(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		first := strings.Repeat("a", os.Getpagesize()-len("one\n"))
		m.pollBetween(toAppend, first, func(write func(string)) {
			time.Sleep(3 * splitWriteTime)
			m.published("out", "one\n")
			write("b\n")
		})
		m.Poll()
		m.published("out", "one\n"+first+"b\n")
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
