package writeback

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func equal[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}

func TestAtPoll(t *testing.T) {
	for name, x := range map[string]struct {
		file  File
		bytes int64
		want  [3]Action // at once, after LogInterval, and after MaxAge
	}{
		"log":           {File{Changeable: true, Grows: true, Appends: true}, 1, [3]Action{PublishLog, PublishLog, PublishLog}},
		"slow new file": {File{Changeable: true, Grows: true}, 1, [3]Action{Wait, PublishLog, PublishLog}},
		"copy":          {File{Changeable: true, Grows: true}, LogBytes + 1, [3]Action{2: Checkpoint}},
		"in place":      {File{Changeable: true, InPlace: true}, 1, [3]Action{2: Publish}},
		"write-once":    {File{Grows: true, Appends: true, InPlace: true}, 1, [3]Action{2: Checkpoint}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var p Policy
			p.Begin()
			p.Changed()
			p.Wrote(x.bytes, x.file.Streaming)
			for i, age := range []time.Duration{0, LogInterval, MaxAge} {
				time.Sleep(age - p.SinceBegin())
				equal(t, fmt.Sprint(name, " after ", age), p.AtPoll(x.file), x.want[i])
			}
		})
	}
}

func TestAgeOfStreamsAndMappings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Policy
		for range 100 {
			p.Changed()
			p.Wrote(10<<20, true)
			time.Sleep(time.Second)
			equal(t, "a fast stream is old", p.IsOld(), false)
		}
		time.Sleep(MaxAge)
		equal(t, "a stopped stream is old", p.IsOld(), true)
		for _, pause := range []time.Duration{MaxAge / 2, MaxAge} {
			p.Done()
			time.Sleep(pause)
			p.Changed()
			p.WroteMapped()
			equal(t, "mapped pages are old", p.IsOld(), pause == MaxAge)
		}
	})
}

func TestCostlyWritebackPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Policy
		p.Pause(time.Now().Add(-10 * time.Second))
		p.Changed()
		p.SetLocal(maxLocal)
		time.Sleep(89 * time.Second)
		equal(t, "during the pause", [2]any{p.AtPoll(File{}), p.IsFull(false)}, [2]any{Wait, false})
		time.Sleep(time.Second)
		equal(t, "after it", [2]any{p.AtPoll(File{}), p.IsFull(false)}, [2]any{Checkpoint, true})
	})
}
