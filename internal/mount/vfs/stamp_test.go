package vfs

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// TestFileIsDatedFromItsPublish: what was built from the previous version while a file was open must look older than
// that file.
func TestFileIsDatedFromItsPublish(t *testing.T) {
	closeFile := func(m *testFS, h *Handle) { m.closeFile(h) }
	for name, c := range map[string]struct {
		pause   time.Duration
		setsOwn bool
		publish func(*testFS, *Handle)
		isDated bool
	}{
		"a close":              {pause: time.Second, publish: closeFile, isDated: true},
		"an fsync":             {pause: time.Second, publish: func(m *testFS, h *Handle) { m.ok(h.Fsync()) }, isDated: true},
		"a close at once":      {pause: minStampDelay / 2, publish: closeFile},
		"a program's own time": {pause: time.Second, setsOwn: true, publish: closeFile},
	} {
		t.Run(name, func(t *testing.T) {
			runRetaining(t, time.Hour, func(m *testFS) {
				h := m.open("f", unix.O_WRONLY)
				m.writeAt(h, 0, "content")
				want := h.file.currentAttr().Mtime
				if c.setsOwn { // even the one that the file has
					_, err := m.SetAttr(Caller{}, h.node, h, nil, client.SetAttr{Mtime: &want})
					m.ok(err)
				}
				time.Sleep(c.pause)
				if c.isDated {
					want = eggs.TimeOf(time.Now())
				}
				c.publish(m, h)
				if got := m.storedAttr("f").Mtime; got != want {
					m.t.Errorf("the file has the time %v, want %v", got, want)
				}
			})
		})
	}
}

// TestWritebackSetsNoTime: a file that a job keeps open looks as old as its last write.
func TestWritebackSetsNoTime(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		h := m.open("log", toAppend)
		m.append(h, "one\n")
		want := h.file.currentAttr().Mtime
		m.pollWhenOld()
		if got := m.storedAttr("log").Mtime; got != want {
			t.Errorf("the file has the time %v, want %v", got, want)
		}
	})
}
