package vfs

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
)

// The output of a dead machine appeared among the versions only after two hours. A mount that is idle gets no such
// version, and one that was only away goes on.
func TestSilentWritersOutputIsArchived(t *testing.T) {
	needs.Time(t)
	content := strings.Repeat("x", 200_000)
	for _, evicted := range []bool{false, true} {
		for _, flags := range []uint32{unix.O_TRUNC, unix.O_EXCL} {
			t.Run(fmt.Sprint("evicted=", evicted, ",flags=", flags), func(t *testing.T) {
				runWaiting(t, false, func(m *testFS) {
					h := m.open("f", unix.O_WRONLY|flags)
					m.writeAt(h, 0, content)
					m.saveAsReader(h)
					time.Sleep(5 * time.Minute)
					m.partition(true)
					time.Sleep(time.Minute)
					m.collect()
					m.has("f", "")
					if evicted {
						m.evictMount()
					} else {
						time.Sleep(70 * time.Second)
					}
					for range 2 {
						m.collect()
						m.has("f", "", content)
					}
					_, err := m.other.At(m.versions("f")[0].From).Lookup(m.ctx, eggs.Root, "f")
					m.ok(err)

					m.partition(false)
					time.Sleep(time.Minute)
					m.writeAt(h, len(content), "more")
					m.closeFile(h)
					m.has("f", content+"more", content)
					atMost(m, "retained bytes beside the finished file", m.retainedBytes(), len(content)/2)
					m.leavesNothing()
				})
			})
		}
	}
}

// The writer of a removed file has no registration. It was taken for dead, and its scratch file was retained.
func TestUnlinkedFileIsNotArchived(t *testing.T) {
	runWaiting(t, false, func(m *testFS) {
		neighbor, h := m.open("neighbor", unix.O_WRONLY), m.open("f", unix.O_WRONLY)
		m.writeAt(h, 0, strings.Repeat("x", 200_000))
		m.saveAsReader(h)
		m.ok(m.Unlink(Caller{}, eggs.Root, "f"))
		time.Sleep(time.Minute)
		m.closeFile(neighbor)
		time.Sleep(5 * time.Minute)
		m.collect()
		m.has("f", "")
		m.closeFile(h)
		m.leavesNothing()
	})
}
