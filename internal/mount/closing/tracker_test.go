package closing

import (
	"slices"
	"testing"

	"eggsfs/internal/mount/procfs"
)

// fakeProcesses have one thread each. Inspect returns answer, but knows which processes have written.
type fakeProcesses struct{ answer procfs.CloseInfo }

func (*fakeProcesses) ProcessOf(thread uint32) uint32 { return thread }
func (*fakeProcesses) SameProcess(a, b uint32) bool   { return a == b }
func (*fakeProcesses) Gone(uint32) bool               { return false }
func (*fakeProcesses) Forks() uint64                  { return 0 }

func (p *fakeProcesses) Inspect(c procfs.Close) procfs.CloseInfo {
	info := p.answer
	if info.By != procfs.ByCrashed && slices.Contains(c.Writers, c.PID) {
		info.By = procfs.ByWriter
	}
	if c.Mapped {
		info.Held = procfs.Another
	}
	return info
}

// TestFlushed: each opener has one handle, and has written through it. The last close has the wanted events.
func TestFlushed(t *testing.T) {
	type flush struct {
		handle int
		pid    uint32
		info   procfs.CloseInfo
	}
	held := func(by procfs.Holder) procfs.CloseInfo { return procfs.CloseInfo{Held: by} }
	free, killed := held(procfs.Nobody), procfs.CloseInfo{By: procfs.ByCrashed}
	starting := procfs.CloseInfo{Held: procfs.Uncertain, Retry: true}
	for _, c := range []struct {
		name                  string
		openers               []uint32
		mapped                bool
		closes                []flush
		writeOnce, changeable Event
	}{
		{"the only writer", []uint32{1}, false, []flush{{0, 1, free}}, LastClose, LastClose},
		{"a duplicate", []uint32{1}, false, []flush{{0, 1, held(procfs.Itself)}}, None, None},
		{"a child before its parent", []uint32{1}, false, []flush{{0, 9, held(procfs.Another)}}, None, None},
		{"a child that never wrote", []uint32{1}, false, []flush{{0, 9, free}}, Release, LastClose},
		{"one of two writers", []uint32{1, 2}, false, []flush{{0, 1, held(procfs.Another)}}, Close, LastClose},
		{"both writers", []uint32{1, 2}, false, []flush{{0, 1, held(procfs.Another)}, {1, 2, free}}, LastClose, LastClose},
		{"two handles of one", []uint32{1, 1}, false, []flush{{0, 1, held(procfs.Itself)}, {1, 1, free}}, LastClose, LastClose},
		{"a handle that /proc does not show", []uint32{1, 2}, false, []flush{{0, 1, free}}, Close, LastClose},
		{"a killed writer", []uint32{1}, false, []flush{{0, 1, killed}}, Release, LastClose},
		{"a mapping", []uint32{1}, true, []flush{{0, 1, free}}, None, LastClose},
		{"execve(2)", []uint32{1}, false, []flush{{0, 1, held(procfs.Unknown)}}, None, None},
		{"a child is starting", []uint32{1}, false, []flush{{0, 1, starting}}, AskAgain, AskAgain},
	} {
		for changeable, want := range map[bool]Event{false: c.writeOnce, true: c.changeable} {
			procs := &fakeProcesses{}
			tracker := New[int](procs)
			for handle, pid := range c.openers {
				tracker.Opened(handle, pid)
				tracker.Wrote(pid)
			}
			if c.mapped {
				tracker.MayBeMapped()
			}
			got, crashed := None, false
			for _, f := range c.closes {
				procs.answer = f.info
				got, crashed = tracker.Flushed(f.handle, procfs.Close{PID: f.pid}, changeable, 0)
			}
			if got != want || crashed != (procs.answer == killed && !changeable) {
				t.Errorf("%s, changeable %t: event %d, crashed %t; want %d", c.name, changeable, got, crashed, want)
			}
		}
	}
}

func TestReleased(t *testing.T) {
	tracker := New[int](&fakeProcesses{})
	for handle := range 3 {
		tracker.Opened(handle, 1)
	}
	got := []Event{tracker.Released(0, false), tracker.Released(1, true), tracker.Released(2, false)}
	if want := []Event{None, Release, Release}; !slices.Equal(got, want) || tracker.Handles() != 0 {
		t.Errorf("the events are %v with %d handles left, want %v", got, tracker.Handles(), want)
	}
}
