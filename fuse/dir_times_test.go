package fuse

import (
	"os"
	"testing"
	"time"

	"eggsfs/eggs"
)

// TestDirTimes: an invalidation is left out only if the kernel cannot have the directory's times.
func TestDirTimes(t *testing.T) {
	dir := eggs.MakeInodeID(eggs.KindDirectory, 5)
	rival := dir + 1
	for slotOf(rival, dirSlotBits) != slotOf(dir, dirSlotBits) {
		rival++
	}
	show := func(d *dirTimes, thread uint32) { d.show(d.begin(thread), dir) }
	for _, c := range []struct {
		name        string
		since       func(d *dirTimes) // the last invalidation
		invalidates bool
	}{
		{"nothing was shown", func(*dirTimes) {}, false},
		{"the times were shown", func(d *dirTimes) { show(d, 1) }, true},
		{"the same thread then created a file", func(d *dirTimes) { show(d, 1); d.created(dir, 1) }, false},
		{"they were shown after the create", func(d *dirTimes) { d.created(dir, 1); show(d, 1) }, true},
		{"another thread created a file", func(d *dirTimes) { show(d, 1); d.created(dir, 2) }, true},
		{"two threads got them", func(d *dirTimes) { show(d, 2); show(d, 1); d.created(dir, 1) }, true},
		{"the threads are unknown", func(d *dirTimes) { show(d, 0); d.created(dir, 0) }, true},
		{"the create was abandoned", func(d *dirTimes) { show(d, 1); d.created(dir, 1); d.forget(dir) }, true},
		{"another directory took the slot", func(d *dirTimes) { d.drop(rival, func() {}) }, true},
		{"it was shown without a slot", func(d *dirTimes) { d.drop(rival, func() {}); show(d, 1); d.created(dir, 1) }, true},
	} {
		var d dirTimes
		calls := 0
		d.drop(dir, func() { calls++ })
		c.since(&d)
		d.drop(dir, func() { calls++ })
		if got := calls == 2; got != c.invalidates {
			t.Errorf("%s: %d invalidations by two closes; want the second: %v", c.name, calls, c.invalidates)
		}
	}
}

// TestDirTimesReadBeforeClose: times that were read before a close must not be cached if its invalidation was left out.
func TestDirTimesReadBeforeClose(t *testing.T) {
	var d dirTimes
	d.drop(eggs.Root, func() {})
	early := d.begin(1)
	d.drop(eggs.Root, func() { t.Error("the second close has invalidated") })
	if d.show(early, eggs.Root) {
		t.Error("the times from before the close may be cached")
	}
	if !d.show(d.begin(1), eggs.Root) {
		t.Error("the times from after the close may not be cached")
	}
}

// TestDirectoryTimesAfterClose: a directory shows its final times once a close has returned, whichever call has fetched
// its attributes while the file was open.
func TestDirectoryTimesAfterClose(t *testing.T) {
	r := newTestMount(t, func(c *Config) { c.DirTimeout = time.Hour })
	dir := r.path("d")
	r.ok(os.Mkdir(dir, 0o755))
	for name, meanwhile := range map[string]func() error{
		"none":    func() error { return nil },
		"stat":    func() error { _, err := os.Stat(dir); return err },
		"chmod":   func() error { return os.Chmod(dir, 0o750) },
		"listing": func() error { _, err := os.ReadDir(r.dir); return err },
	} {
		r.ok(r.create("d/before-" + name).Close())
		f := r.create("d/" + name)
		r.ok(meanwhile())
		r.ok(f.Close())
		shown, err := os.Stat(dir)
		r.ok(err)
		stored, err := r.api.Stat(t.Context(), r.version("d"))
		r.ok(err)
		if !shown.ModTime().Equal(stored.Mtime.Std()) {
			t.Errorf("%s: the mount shows the time %v, the cluster has %v", name, shown.ModTime(), stored.Mtime.Std())
		}
	}
}
