package fuse

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"eggsfs/internal/testing/needs"
)

var overwrites = flag.Int("overwrites", 120, "rewrites in each part of TestOverwriteWhileOthersUseTheName")

// Each overwrite takes two OPENs, and the kernel gives up when the second one fails too. Whatever others do to the name
// between the two, on this mount or another, the second must succeed: a status file is rewritten while others read,
// rewrite, replace and remove it.
func TestOverwriteWhileOthersUseTheName(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	r := newTestMount(t)
	write := func(path string, flags int) error {
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|flags, 0o644)
		if err != nil {
			return err
		}
		_, err = f.WriteString("step")
		if flags&os.O_TRUNC == 0 && errors.Is(err, syscall.EROFS) {
			err = nil
		}
		return errors.Join(err, f.Close())
	}
	absent := func(err error) error {
		if errors.Is(err, os.ErrNotExist) {
			return nil
		}
		return err
	}
	for name, other := range map[string]func(path, tmp string) error{
		"read":    func(path, _ string) error { _, err := os.ReadFile(path); return absent(err) },
		"rewrite": func(path, _ string) error { return write(path, os.O_TRUNC) },
		"replace": func(path, tmp string) error {
			return errors.Join(os.WriteFile(tmp, []byte("whole"), 0o644), os.Rename(tmp, path))
		},
		"remove": func(path, _ string) error { return absent(os.Remove(path)) },
	} {
		r.ok(os.WriteFile(r.path(name), []byte("begin"), 0o644))
		var stop atomic.Bool
		var wg sync.WaitGroup
		for i, path := range []string{r.path(name), r.other(name)} {
			wg.Go(func() {
				for !stop.Load() {
					if err := other(path, fmt.Sprint(path, ".", i)); err != nil {
						t.Errorf("%s: %v", name, err)
						return
					}
				}
			})
		}
		failed, rewrites := 0, *overwrites
		for i := range rewrites {
			err := write(r.path(name), os.O_TRUNC)
			if i%4 == 0 { // an open without O_TRUNC takes two OPENs as well
				f, failed := os.OpenFile(r.path(name), os.O_RDWR, 0)
				f.Close()
				err = errors.Join(err, absent(failed))
			}
			if err != nil {
				if failed++; failed == 1 {
					t.Errorf("while others %s: %v", name, err)
				}
			}
		}
		stop.Store(true)
		wg.Wait()
		if failed > 0 {
			t.Errorf("while others %s: %d of %d rewrites failed", name, failed, rewrites)
		}
	}
}

// The daemon of a mount has a pid namespace of its own in every container. It sees none of its callers: all have pid 0.
// A program that replaces a file must still get the new file's size, and write the right bytes.
func TestCallersOfOtherPidNamespaces(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	needs.Mount(t)
	needs.Programs(t, "python3")
	r := &testMount{T: t, log: &lockedBuffer{}, dir: t.TempDir()}
	r.otherDir = r.dir
	c := r.helper("mount", r.dir)
	c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
	in, out := r.startPiped(c)
	defer func() {
		r.ok(detach(r.dir))
		in.Close()
		_ = c.Wait()
	}()
	_, err := io.ReadFull(out, make([]byte, 3))
	r.ok(err)
	r.sh(`python3 -S - <<'E'
import mmap, os
def old(name):
    with open(name, 'wb') as f: f.write(b'o' * 5000)
def reads(name, want):
    got = open(name, 'rb').read()
    assert got == want, (name, got[:200], len(got))

old('size')
with open('size', 'w+b') as f:
    f.write(b'n' * 100); f.flush()
    assert os.fstat(f.fileno()).st_size == 100
    assert f.seek(0, 2) == 100
    f.write(b'END')
reads('size', b'n' * 100 + b'END')

old('append')
fd = os.open('append', os.O_RDWR | os.O_TRUNC | os.O_APPEND)
os.fstat(fd); os.write(fd, b'one'); os.fstat(fd); os.write(fd, b'two'); os.close(fd)
reads('append', b'onetwo')

old('mapped')
with open('mapped', 'w+b') as f:
    f.truncate(8192)
    with mmap.mmap(f.fileno(), 8192) as m: m[5000:5003] = b'map'
reads('mapped', bytes(5000) + b'map' + bytes(3189))

for n in range(50):
    with open('size', 'w') as f: f.write('step %d' % n)
    reads('size', b'step %d' % n)

old('two')
first, second = open('two', 'wb', 0), open('two', 'wb', 0)
first.write(b'first'); second.write(b'second')
reads('two', b'o' * 5000)
second.close()
reads('two', b'second')
first.close()
reads('two', b'first')
E`)
	r.locksOut()
}

// An open file that is opened once more by /proc/self/fd has no name that is looked up again. What is written there is
// the new version, and has its size.
func TestOverwriteThroughProc(t *testing.T) {
	r := newTestMount(t)
	needs.Programs(t, "python3")
	r.sh(`head -c 5000 /dev/zero > f; python3 -S - <<'E'
import os
f = open('f', 'rb')
with open('/proc/self/fd/%d' % f.fileno(), 'w+b') as g:
    g.write(b'n' * 100); g.flush()
    assert os.fstat(g.fileno()).st_size == 100
    assert g.seek(0, 2) == 100
    g.write(b'END')
E
	[ "$(tail -c 3 $O/f)" = END ]; [ $(stat -c %s $O/f) = 103 ]`)
}

// TestUnlinkOfOpenLockFile: the writer's inode is not the one that unlink(2) finds, and showed a link for another tick.
// So two programs held a lock file that each checks by st_nlink.
func TestUnlinkOfOpenLockFile(t *testing.T) {
	r := newTestMount(t)
	for range 20 {
		r.ok(os.WriteFile(r.path("lock"), []byte("pid"), 0o644))
		f := r.open("lock", os.O_RDWR)
		r.ok(os.Remove(r.path("lock")))
		var st syscall.Stat_t
		r.ok(syscall.Fstat(int(f.Fd()), &st))
		r.ok(f.Close())
		if st.Nlink != 0 {
			t.Fatalf("the removed file has %d links", st.Nlink)
		}
	}
}

// TestInodeNumberStaysAtOpen: vim refuses to save if its descriptor has another inode number than the path had. A reader
// keeps its version meanwhile, also if the previous save was synced.
func TestInodeNumberStaysAtOpen(t *testing.T) {
	newTestMount(t).python(`
open("f", "w").write("save 0")
for i in range(1, 30):
    before, reader = os.stat("f").st_ino, i % 3 == 0 and open("f", "rb", 0)
    f = os.open("f", os.O_WRONLY | os.O_CREAT)
    assert os.fstat(f).st_ino == before, i
    os.ftruncate(f, 0); os.write(f, b"save")
    assert not reader or reader.read() == b"save %d" % (i - 1), i
    os.write(f, b" %d" % i); os.fsync(f); os.close(f); reader and reader.close()
    assert open(os.environ["O"] + "/f").read() == open("f").read() == "save %d" % i, i`)
}
