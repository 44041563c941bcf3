package fuse

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/client"
	"eggsfs/internal/mount/vfs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
)

// stalling is a client that reports a stall when the test says so.
type stalling struct {
	*memcluster.Hooked
	stalled *atomic.Bool
}

func (stalling) Timeout() time.Duration { return client.NoTimeout }
func (s stalling) Stalled() bool        { return s.stalled.Load() }

// outageMount is a mount whose cluster stops answering some calls.
type outageMount struct {
	*testMount
	stalled atomic.Bool
	resume  func()
}

func newOutageMount(t *testing.T) *outageMount {
	r := &outageMount{}
	r.testMount = newTestMount(t, func(c *Config) { c.Client = stalling{hooked(c), &r.stalled} })
	return r
}

func (r *outageMount) stall(op string) { r.stallIf(op, func() bool { return true }) }

func (r *outageMount) stallIf(op string, now func() bool) {
	r.resume = sync.OnceFunc(r.block(func(c memcluster.Call) bool {
		stalls := c.Op == op && now()
		if stalls {
			r.stalled.Store(true)
		}
		return stalls
	}))
	r.Cleanup(r.resume)
}

// start runs a Python program until it has printed a line.
func (r *outageMount) start(program string) *exec.Cmd {
	needs.Programs(r.T, "python3")
	c := exec.Command("python3", "-uSc", "import os, signal\n"+program)
	r.enter(c)
	_, out := r.startPiped(c)
	_, err := fmt.Fscanln(out)
	r.ok(err)
	return c
}

// kill returns when the process has exited, although its request is still in progress.
func (r *outageMount) kill(c *exec.Cmd, sig syscall.Signal) {
	r.ok(c.Process.Signal(sig))
	var exited atomic.Bool
	go func() { _ = c.Wait(); exited.Store(true) }()
	r.eventually("the process has exited", exited.Load)
}

// TestKilledDuringChange: the change goes on, and later requests in its directory stay behind it.
func TestKilledDuringChange(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	r := newOutageMount(t)
	r.stall("Mkdir")
	c := r.start("print(); os.mkdir('d')")
	r.eventually("the change waits", r.stalled.Load)
	r.kill(c, syscall.SIGQUIT) // it stays pending, unlike signals that dump no core
	found := make(chan error, 1)
	go func() { _, err := os.Stat(r.path("d")); found <- err }()
	r.eventually("the lookup waits, or has returned", func() bool {
		waiting, _ := r.m.fs.requests.olderThan(reapEvery)
		return len(waiting)+len(found) > 0
	})
	r.resume()
	r.ok(<-found)
	r.ok(r.m.Unmount())
	if log := r.log.String(); strings.Contains(log, "Writev failed") {
		t.Errorf("the late reply is logged:\n%s", log)
	}
}

// TestTerminatedDuringLastClose: a signal ends a program, whose exit then publishes its file.
func TestTerminatedDuringLastClose(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	r := newOutageMount(t)
	r.stall("Close")
	c := r.start("os.write(os.open('f', os.O_WRONLY | os.O_CREAT), b'all'); print(); signal.pause()")
	r.kill(c, syscall.SIGTERM)
	r.absent("f")
	r.resume()
	r.appears("the file", r.other("f"))
	r.reads("f", "all")
}

// TestKilledWriterIsRemembered: its close is looked at after it has left /proc, and must still count as a crash.
func TestKilledWriterIsRemembered(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	r := newOutageMount(t)
	r.stall("Mkdir")
	c := r.start("f = os.open('f', os.O_WRONLY | os.O_CREAT); os.write(f, b'half'); print(); os.mkdir('d')")
	r.eventually("mkdir waits", r.stalled.Load)
	unpause := sync.OnceFunc(r.m.fs.requests.pause()) // so that the close waits too
	defer unpause()
	r.kill(c, syscall.SIGKILL)
	unpause()
	r.resume()
	r.eventually("the file is released", r.allClosed)
	r.absent("f")
}

// TestKilledDuringCreate: the kernel never learns of the handle, so the mount has to release it.
func TestKilledDuringCreate(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	r := newOutageMount(t)
	r.stall("Create")
	c := r.start("print(); os.open('f', os.O_WRONLY | os.O_CREAT)")
	r.eventually("the create waits", r.stalled.Load)
	r.kill(c, syscall.SIGKILL)
	r.resume()
	r.eventually("no request is left", func() bool { _, busy := r.m.fs.requests.olderThan(0); return !busy })
	if !r.allClosed() {
		t.Error("the file is still open")
	}
	r.absent("f")
}

// TestAbandonedLockWaitEnds: the reply may overtake the kernel's INTERRUPT, which then never comes.
func TestAbandonedLockWaitEnds(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	r := newTestMount(t)
	k := killable{newFileSystem(r.m.fs.config, r.m.fs.client, r.api, false)} // without a kernel
	defer k.procs.Close()
	defer k.vfs.Close()
	device, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	r.ok(err)
	defer device.Close()
	k.requests.device = device
	_, h, err := k.vfs.Create(t.Context(), vfs.Caller{}, k.config.Root, "f", syscall.O_RDWR, 0o644)
	r.ok(err)
	r.ok(h.Lock(nil, vfs.Lock{Owner: 1, Write: true}, false))
	in := &gofuse.LkIn{Fh: k.handles.add(handle{file: h}), Owner: 2, Lk: gofuse.FileLock{Typ: syscall.F_WRLCK}}
	var ended atomic.Bool
	go func() { ended.Store(k.SetLkw(nil, in) == gofuse.EINTR) }()
	r.eventually("the abandoned request has ended", func() bool {
		waiting, _ := k.requests.olderThan(0)
		for _, request := range waiting {
			k.requests.abandon(request)
		}
		return ended.Load()
	})
}

// TestUmountWithAbandonedRequest: go-fuse calls OnUnmount only when all handlers have returned, which may be never.
func TestUmountWithAbandonedRequest(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	r := newOutageMount(t)
	r.stall("Mkdir")
	c := r.start("print(); os.mkdir('d')")
	r.eventually("the change waits", r.stalled.Load)
	r.kill(c, syscall.SIGKILL)
	r.ok(syscall.Unmount(r.dir, syscall.MNT_DETACH))
	r.eventually("the shutdown has begun", r.m.fs.gate.closed.Load)
	r.resume()
}

// TestKilledDuringChangeOfContent: the kernel drops the pages that a call has changed only after a successful reply.
// So the mount went on showing the old bytes of a change whose program was killed.
func TestKilledDuringChangeOfContent(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	for name, c := range map[string]struct{ call, want string }{
		"fallocate": {"import ctypes as c; c.CDLL(None).fallocate(f, 3, c.c_long(0), c.c_long(2))", "\x00\x00x"},
		"ftruncate": {"os.ftruncate(f, 1)", "o\x00x"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newOutageMount(t)
			r.allowChanges(true)
			r.ok(r.succeed("f", "old"))
			killed := r.start("f = os.open('f', os.O_RDWR); os.read(f, 3)\n" +
				"signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1]); print(); signal.sigwait([signal.SIGUSR1])\n" +
				c.call)
			f := r.open("f", os.O_RDWR)
			r.shows(f, "old")
			// If its attributes have expired, the kernel queries them first. A kill during that prevents the change.
			isChange := func(q *request) bool { return q.holds && int(q.thread) == killed.Process.Pid }
			r.stallIf("Stat", func() bool { return r.m.fs.requests.anyActive(isChange) })
			r.ok(killed.Process.Signal(syscall.SIGUSR1))
			r.eventually("the change waits", r.stalled.Load)
			r.kill(killed, syscall.SIGKILL)
			r.resume()
			r.eventually("no request is left", func() bool { _, busy := r.m.fs.requests.olderThan(0); return !busy })
			_, err := f.WriteAt([]byte("x"), 2) // so the size tells the kernel nothing
			r.ok(err)
			r.shows(f, c.want)
		})
	}
}

// TestKilledReaderFreesItsSlot: the kernel's read-ahead for a killed program waited for disks without limit, and kept
// the slots that the reads of all files need. Programs that wait for the same pages must not see it fail.
func TestKilledReaderFreesItsSlot(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	for name, c := range map[string]struct{ mode, survivor string }{
		"read":                  {"rb", "f.read()"},
		"mapping":               {"rb", "mmap.mmap(f.fileno(), 0, prot=mmap.PROT_READ)[:]"},
		"open for writing, too": {"r+b", "f.read()"},
	} {
		t.Run(name, func(t *testing.T) {
			r := &outageMount{testMount: newInMemory(t, memcluster.Config{Nodes: 1, Disks: 1})}
			r.m, r.dir = r.mount(func(c *Config) {
				hard := r.connect(client.Options{Lease: true, Timeout: client.NoTimeout})
				r.clients = append(r.clients, hard)
				c.Client, c.MaxBackground = stalling{r.hook.Wrap(hard), &r.stalled}, 1
			})
			r.allowChanges(true)
			r.ok(r.succeed("f", strings.Repeat("x", 100_000)))
			r.ok(r.succeed("inline", "intact"))
			program := "import mmap; f = open('f', '" + c.mode + "')\n" +
				"signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1]); print(); signal.sigwait([signal.SIGUSR1])\n" +
				"assert " + c.survivor + " == b'x' * 100000"
			killed, live := r.start(program), r.start(program)
			waits := func(c *exec.Cmd) bool {
				isItsRead := func(q *request) bool { return q.fillsPages && int(q.thread) == c.Process.Pid }
				return r.m.fs.requests.anyActive(isItsRead)
			}
			disk := r.world.Disks()[0].ID
			r.world.SetDisk(t.Context(), r.api, disk, "absent")
			defer r.world.SetDisk(t.Context(), r.api, disk, "")
			r.ok(killed.Process.Signal(syscall.SIGUSR1))
			r.eventually("the read waits", func() bool { return waits(killed) })
			r.stalled.Store(true)
			r.ok(live.Process.Signal(syscall.SIGUSR1))
			r.kill(killed, syscall.SIGKILL)
			r.eventually("only the live program's read waits", func() bool { return !waits(killed) && waits(live) })
			r.shows(r.open("inline", os.O_RDONLY), "intact")
			r.world.SetDisk(t.Context(), r.api, disk, "")
			r.ok(live.Wait())
		})
	}
}
