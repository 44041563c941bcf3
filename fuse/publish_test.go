package fuse

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"eggsfs/internal/testing/needs"
)

// A forked child, such as a worker of a pool or a server, has its parent's files open as long as it lives. That may be
// hours. A file that the parent had closed was neither durable nor visible until then, and lost with the mount.
func TestChildThatNeverWroteHoldsNothing(t *testing.T) {
	r := newTestMount(t)
	needs.Programs(t, "python3")
	r.sh(`python3 -S - <<'E'
import os, time
r, w = os.pipe()
f, flag = open('f', 'wb'), open('flag', 'wb')
f.write(b'x')
f.flush()
child = os.fork()
if child == 0:
    os.close(w)
    os.read(r, 1)                 # until the parent is done
    os.write(f.fileno(), b'y')    # a later write creates a new version
    os._exit(0)
f.close(); flag.close()
other = os.environ['O']
assert open(other + '/f', 'rb').read() == b'x'
assert os.path.exists(other + '/flag')
os.close(w)
os.waitpid(child, 0)
assert open(other + '/f', 'rb').read() == b'xy'
E`)
}

// Ctrl-C, a time limit and a closed pipe are how loggers and long jobs end. What they wrote until then is published.
func TestWhoIsAskedToEndKeepsItsFile(t *testing.T) {
	r := newTestMount(t)
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE} {
		name := fmt.Sprint("f", int(sig))
		// Without env it would inherit what this process ignores, as SIGINT when a script runs it in the background.
		c := exec.Command("env", "--default-signal", "bash", "-c", "exec 3> "+name+"; echo half >&3; exec sleep 600")
		r.enter(c)
		r.ok(c.Start())
		r.eventually("it wrote", func() bool {
			fi, err := os.Stat(r.path(name))
			return err == nil && fi.Size() == 5
		})
		r.ok(c.Process.Signal(sig))
		_ = c.Wait()
		r.reads(name, "half\n")
	}
	r.sh("seq 100000 | tee t | grep -q 77; [ -s $O/t ]")
}

// Samba, scp -O and truncate(1) replace a file by opening it without O_TRUNC and truncating it to nothing before they
// write.
func TestTruncateBeforeWriting(t *testing.T) {
	r := newTestMount(t)
	r.sh("echo old > f; echo old > g; echo old > h")
	f := r.open("f", os.O_RDWR)
	got := make([]byte, 4)
	if _, err := f.ReadAt(got, 0); err != nil || string(got) != "old\n" {
		t.Fatalf("reads %q, %v before it is cut", got, err)
	}
	r.ok(f.Truncate(0))
	r.write(f, "newer")
	r.reads("f", "old\n")
	r.ok(f.Close())
	r.reads("f", "newer")
	r.sh("truncate -s 0 g; [ ! -s $O/g ]")
	r.ok(os.Truncate(r.path("h"), 0))
	r.reads("h", "")
}
