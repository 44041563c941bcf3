package client_test

import (
	"fmt"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// TestDirectoryTimesSurviveCommit: a directory keeps the times that write-behind has shown, for all clients. They moved
// to those of the commit, so that tar(1) reported "file changed as we read it".
func TestDirectoryTimesSurviveCommit(t *testing.T) {
	needs.Time(t)
	chmod := func(x *writeBehindTest) {
		_, err := x.wb.SetAttr(bg, x.dir, client.SetAttr{Mode: new(uint32(0o700))})
		x.ok(err)
	}
	setMtime := func(to time.Duration) func(*writeBehindTest) {
		return func(x *writeBehindTest) {
			_, err := x.wb.SetAttr(bg, x.dir, client.SetAttr{Mtime: new(eggs.TimeOf(time.Now().Add(to)))})
			x.ok(err)
		}
	}
	create := func(x *writeBehindTest) { x.put(fmt.Sprint(time.Now().UnixNano())) }
	unlink := func(x *writeBehindTest) { x.ok(x.wb.Unlink(bg, x.dir, "a", 0)) }
	rename := func(x *writeBehindTest) { x.ok(x.wb.Rename(bg, x.dir, "b", x.dir, "c", false)) }
	for name, changes := range map[string][]func(*writeBehindTest){
		"create": {create}, "unlink": {unlink}, "rename": {rename}, "chmod": {chmod, chmod},
		"in any order":            {rename, unlink, create, create},
		"after a future mtime":    {setMtime(time.Hour), create},
		"between two attributes":  {chmod, create, chmod},
		"mtime set after a chmod": {chmod, create, setMtime(-time.Hour)},
	} {
		for _, recalled := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", recalled ", recalled), func(t *testing.T) {
				bubble.Run(t, func(t *testing.T) {
					x := newWriteBehindTest(t)
					x.put("a")
					x.put("b")
					x.ok(x.wb.Sync(bg))
					for _, change := range changes {
						time.Sleep(time.Millisecond)
						change(x)
					}
					shown, err := x.wb.Stat(bg, x.dir)
					x.ok(err)
					if time.Sleep(time.Millisecond); !recalled {
						x.ok(x.wb.Sync(bg))
					}
					for _, c := range []*client.Client{x.other, x.wb} {
						a, err := c.Stat(bg, x.dir)
						if x.ok(err); a.Mtime != shown.Mtime || a.Ctime != shown.Ctime {
							t.Fatalf("mtime moved by %d ns, ctime by %d ns", a.Mtime-shown.Mtime, a.Ctime-shown.Ctime)
						}
					}
				})
			})
		}
	}
}

// TestReportedTimeNeedsExclusiveLease: without that lease, a change advances the directory's times whatever time it
// names. Another client may have read them, and would otherwise miss the change.
func TestReportedTimeNeedsExclusiveLease(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		x.put("a")
		seen, err := x.other.Stat(bg, x.dir)
		x.ok(err)
		late := &wire.Unlink{Dir: uint64(x.dir), Name: "a", DirTime: int64(seen.Ctime) - 1}
		_, err = x.wb.Shard(bg, x.dir.Shard(), &wire.Verb{Verb: &wire.Verb_Unlink{Unlink: late}})
		x.ok(err)
		a, err := x.other.Stat(bg, x.dir)
		if x.ok(err); a.Mtime <= seen.Mtime || a.Ctime <= seen.Ctime {
			t.Fatalf("mtime has advanced by %d ns, and ctime by %d ns", a.Mtime-seen.Mtime, a.Ctime-seen.Ctime)
		}
	})
}
