package vfs

import (
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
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

// TestCloseDuringStalledAppend: another program's close does not publish half of a line whose second request has been
// waiting behind a slow cluster operation.
func TestCloseDuringStalledAppend(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		writer, closer := m.open("log", toAppend), m.open("log", toAppend)
		m.append(closer, "one\n")
		first := strings.Repeat("a", os.Getpagesize()-len("one\n"))
		m.ok(writer.Write(Caller{}, []byte(first), int64(len("one\n")), toAppend, false))

		writer.file.io.Lock()
		var requests sync.WaitGroup
		requests.Go(func() { m.closeFile(closer) })
		synctest.Wait()
		requests.Go(func() { m.append(writer, "b\n") })
		time.Sleep(3 * splitWriteTime)
		writer.file.io.Unlock()
		requests.Wait()
		m.published("log", "one\n"+first+"b\n")
	})
}
