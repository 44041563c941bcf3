package vfs

import (
	"errors"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// baseErasers are the policies under which the collector erases a replaced version within an hour.
var baseErasers = map[string]func(p *wire.Policies){
	"retention": func(p *wire.Policies) { p.Snapshot.KeepForNs = 0 },
	"thinning":  func(*wire.Policies) {},
	"budget":    func(p *wire.Policies) { p.History = &wire.HistoryPolicy{MaxBytes: 1} },
}

// erasedBase is a file that two mounts write. Mount a does not poll, as if it were paused.
type erasedBase struct {
	*testFS
	b    *testFS
	h    *Handle // of a
	want string
}

const (
	baseSize = 300_000
	theirsAt = 200_000 // mount b writes here, and mount a before
)

func runErasedBase(t *testing.T, eraser string, flags uint32, test func(*erasedBase)) {
	p := memcluster.Policy(30*24*time.Hour, 0)
	p.Files = &wire.FilesPolicy{Changeable: true}
	baseErasers[eraser](p)
	runOnNodes(t, memcluster.Config{Nodes: 1, Disks: 6}, client.Options{}, p, func(a *testFS) {
		f := &erasedBase{testFS: a, b: a.second(), want: strings.Repeat("o", baseSize)}
		a.put("f", 0, 0, "first") // thinning keeps the first version of a file
		a.put("f", 0, 0, f.want)
		if eraser != "thinning" { // it keeps the version that was current at the start of a minute
			a.world.Advance(2 * time.Minute)
		}
		f.h = a.open("f", flags)
		test(f)
	})
}

func (f *erasedBase) expect(off int, s string) { f.want = f.want[:off] + s + f.want[off+len(s):] }

func (f *erasedBase) write(off int, s string) {
	f.t.Helper()
	f.writeAt(f.h, off, s)
	f.expect(off, s)
}

// replaceBase has mount b publish a version that shares no span with the base beyond theirsAt.
func (f *erasedBase) replaceBase() { f.b.closeFile(f.writeTheirs()) }

// writeTheirs is replaceBase without the close.
func (f *erasedBase) writeTheirs() *Handle {
	h, theirs := f.b.open("f", unix.O_RDWR), strings.Repeat("b", baseSize-theirsAt)
	f.b.writeAt(h, theirsAt, theirs)
	f.expect(theirsAt, theirs)
	return h
}

func (f *erasedBase) eraseBase() {
	f.t.Helper()
	f.world.Advance(time.Hour)
	f.retainedBytes() // a budget needs a usage report
	f.collectAfter(0)
	for _, v := range f.versions("f") {
		if v.Target == f.h.file.info().id && !v.Erased {
			f.t.Fatal("the base was not erased")
		}
	}
}

// usesOfBase are the calls that need bytes of the base, or its record.
var usesOfBase = map[string]func(f *erasedBase){
	"close": func(*erasedBase) {},
	"write": func(f *erasedBase) { f.write(50_001, "later") },
	"read": func(f *erasedBase) {
		p := make([]byte, 100_000)
		n, _, err := f.h.Read(p, 0)
		if err != nil || string(p[:n]) != f.want[:len(p)] {
			f.t.Fatalf("read %d bytes that differ from the file's, %v", n, err)
		}
	},
	"checkpoint": func(f *erasedBase) {
		f.write(8192, strings.Repeat("c", 4096))
		f.h.file.io.Lock()
		defer f.h.file.io.Unlock()
		f.ok(f.h.file.offload(false))
	},
	"truncate": func(f *erasedBase) {
		f.truncateTo(f.h, 250_001)
		f.want = f.want[:250_001]
	},
	"punch": func(f *erasedBase) {
		f.ok(f.h.Allocate(Caller{}, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 50_001, 10_000))
		f.expect(50_001, strings.Repeat("\x00", 10_000))
	},
	"chmod": func(f *erasedBase) {
		f.write(8192, strings.Repeat("c", 4096))
		_, err := f.SetAttr(Caller{}, f.h.node, f.h, nil, client.SetAttr{Mode: new(uint32(0o600))})
		f.ok(err)
	},
}

// A file goes on from the newest version if the collector erases its base. A write or a checkpoint failed with EIO or
// ENOENT, and the earlier writes were lost.
func TestErasedBase(t *testing.T) {
	needs.Time(t)
	for use, call := range usesOfBase {
		for _, state := range []string{"changed", "synced"} {
			t.Run(use+"/"+state, func(t *testing.T) {
				runErasedBase(t, "budget", unix.O_RDWR, func(f *erasedBase) {
					f.write(100, "mine")
					if state == "synced" {
						f.ok(f.h.Fsync())
					}
					f.replaceBase()
					f.eraseBase()
					call(f)
					f.closeFile(f.h)
					f.published("f", f.want)
				})
			})
		}
	}
}

// Thinning and a budget erase the base of a mount that is paused or cut off, too.
func TestBaseErasedWhileAway(t *testing.T) {
	needs.Time(t)
	for eraser := range baseErasers {
		for _, away := range []string{"paused", "cut off"} {
			t.Run(eraser+"/"+away, func(t *testing.T) {
				runErasedBase(t, eraser, unix.O_RDWR, func(f *erasedBase) {
					f.write(100, "mine")
					f.replaceBase()
					f.partition(away == "cut off")
					time.Sleep(10 * time.Second)
					f.eraseBase()
					f.partition(false)
					time.Sleep(10 * time.Second)
					f.write(50_001, "later")
					f.closeFile(f.h)
					f.published("f", f.want)
				})
			})
		}
	}
}

// The first change reads a small base into memory. An extension does not shorten the version that it moves to.
func TestExtendSmallErasedBase(t *testing.T) {
	runErasedBase(t, "retention", unix.O_RDONLY, func(f *erasedBase) {
		f.h.Release()
		f.b.put("f", unix.O_TRUNC, 0, "small")
		f.h = f.open("f", unix.O_RDWR)
		f.b.appendLine("f", " and theirs")
		f.eraseBase()
		f.ok(f.h.Allocate(Caller{}, 0, 0, 7))
		f.closeFile(f.h)
		f.published("f", "small and theirs")
	})
}

// A small file stays in memory after its publish, and needs only the attributes of its base.
func TestErasedBaseOfFileInMemory(t *testing.T) {
	for eraser := range baseErasers {
		runErasedBase(t, eraser, unix.O_RDWR|unix.O_TRUNC, func(f *erasedBase) {
			f.writeAt(f.h, 0, strings.Repeat("o", 1000))
			f.ok(f.h.Fsync())
			if eraser != "thinning" {
				f.world.Advance(2 * time.Minute)
			}
			f.b.appendLine("f", "theirs")
			f.eraseBase()
			f.writeAt(f.h, 0, "mine")
			f.closeFile(f.h)
			f.published("f", "mine"+strings.Repeat("o", 996)+"theirs")
		})
	}
}

// A mount may be paused after its publish has found the base to be the newest version. It answers no recall then, so
// mount b has its lease already.
func TestBaseErasedDuringPublish(t *testing.T) {
	runErasedBase(t, "retention", unix.O_RDWR, func(f *erasedBase) {
		theirs := f.writeTheirs()
		f.write(100, "mine")
		f.hook.Set(func(c memcluster.Call) error {
			if c.Op == "Create" {
				f.hook.Set(nil)
				f.b.closeFile(theirs)
				f.eraseBase()
			}
			return nil
		})
		f.closeFile(f.h)
		f.published("f", f.want)
	})
}

// An append goes to the end of the version that the file has moved to.
func TestAppendToErasedBase(t *testing.T) {
	runErasedBase(t, "retention", toAppend, func(f *erasedBase) {
		f.replaceBase()
		f.b.appendLine("f", "theirs")
		f.eraseBase()
		f.append(f.h, "mine")
		f.closeFile(f.h)
		f.published("f", f.want+"theirs"+"mine")
	})
}

// An evicted mount keeps its changes as an unfinished version. They were lost with the base.
func TestEvictedWithErasedBase(t *testing.T) {
	runErasedBase(t, "retention", unix.O_RDWR, func(f *erasedBase) {
		f.write(100, "mine")
		f.evictMount()
		f.replaceBase()
		f.eraseBase()
		if err := f.h.Flush(Caller{}, 0); !errors.Is(err, eggs.Evicted) {
			f.t.Fatalf("close: %v, want Evicted", err)
		}
		f.h.Release()
		f.has("f", strings.Replace(f.want, "mine", "oooo", 1), f.want)
	})
}
