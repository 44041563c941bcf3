package fuse

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/posixtest"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/procfs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
)

// The FUSE library's own tests of POSIX behaviour must hold, apart from those that ask for what EggsFS refuses on
// purpose.
func TestPosix(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	refused := map[string]string{
		"TruncateFile":        "writes to a finished file",
		"TruncateNoFile":      "truncates a finished file",
		"ParallelFileOpen":    "writes to a finished file",
		"Link":                "hard links",
		"LinkUnlinkRename":    "hard links",
		"FcntlFlockLocksFile": "wants a process to be locked out by itself: the library skips it too",
		"Tmpfile":             "a file without a name in a directory has nothing to publish: EOPNOTSUPP, the test skips",
		"XAttrLarge":          "64 KiB of attributes; the limit is eggs.MaxXattrBytes",
	}
	for name, test := range posixtest.All {
		if _, ok := refused[name]; ok {
			delete(refused, name)
			continue
		}
		t.Run(name, func(t *testing.T) {
			_, dir := newUnmounted(t).mount()
			test(t, dir)
		})
	}
	for name := range refused {
		t.Errorf("%s is not a test of the library any more", name)
	}
}

// hanging is a file system whose lookups of one name never end.
type hanging struct {
	*memcluster.Hooked
	asked *atomic.Bool
}

func (h hanging) Lookup(ctx context.Context, dir eggs.InodeID, name string) (client.Entry, error) {
	if name == "hang" {
		h.asked.Store(true)
		<-ctx.Done()
		return client.Entry{}, eggs.E("test", eggs.Canceled, "")
	}
	return h.Hooked.Lookup(ctx, dir, name)
}

// A process that is killed does not wait for a cluster that is away.
func TestKilledWhileWaiting(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	var asked atomic.Bool
	r := newTestMount(t, func(c *Config) { c.Client = hanging{hooked(c), &asked} })
	c := exec.Command("stat", r.path("hang"))
	r.ok(c.Start())
	r.eventually("the lookup has arrived", asked.Load)
	r.ok(c.Process.Kill())
	ended := make(chan struct{})
	go func() { c.Wait(); close(ended) }()
	select {
	case <-ended:
	case <-time.After(30 * time.Second):
		t.Fatal("the killed process still waits after 30 s")
	}
}

// helpMount mounts a file system in memory, says so, and waits to be killed.
func helpMount(args []string) error {
	_, err := Mount(Config{Client: memcluster.Standalone(client.Options{Lease: true}), Mountpoint: args[0]})
	if err != nil {
		return err
	}
	os.Stdout.WriteString("up\n")
	io.ReadAll(os.Stdin)
	return nil
}

func init() { helpers["mount"] = helpMount }

// The mount point of a daemon that died is replaced; one that answers is refused.
func TestDeadMountIsReplaced(t *testing.T) {
	r := newUnmounted(t)
	r.dir = t.TempDir()
	dir := filepath.Join(r.dir, "mnt")
	r.ok(os.Mkdir(dir, 0o755))
	for range 2 {
		c := r.helper("mount", dir)
		in, err := c.StdinPipe()
		r.ok(err)
		defer in.Close()
		out, err := c.StdoutPipe()
		r.ok(err)
		r.ok(c.Start())
		b := make([]byte, 3)
		if _, err := io.ReadFull(out, b); err != nil || string(b) != "up\n" {
			t.Fatalf("%q %v", b, err)
		}
		_, err = Mount(Config{Client: r.newClient(), Mountpoint: dir})
		if eggs.KindOf(err) != eggs.InUse || !strings.Contains(err.Error(), "already") {
			t.Fatal(err)
		}
		r.ok(c.Process.Kill())
		c.Wait()
		_, err = os.Stat(filepath.Join(dir, "f"))
		r.errno("the dead mount point", err, syscall.ENOTCONN)
	}
	m, err := Mount(Config{Client: r.newClient(), Mountpoint: dir})
	r.ok(err)
	r.ok(os.WriteFile(filepath.Join(dir, "f"), nil, 0o600))
	r.ok(m.Unmount())
	for _, c := range []struct {
		path string
		kind eggs.Kind
	}{{filepath.Join(r.dir, "none"), eggs.NotExist}, {"/proc/version", eggs.NotDir}, {"", eggs.Invalid}} {
		if _, err := Mount(Config{Client: r.newClient(), Mountpoint: c.path}); eggs.KindOf(err) != c.kind {
			t.Errorf("mount at %q: %v", c.path, err)
		}
	}
}

// Ctrl-C ends a program that opens a file while the cluster is away, also one that has a handler for it.
func TestInterruptedWhileOpening(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	r := newTestMount(t, func(c *Config) { c.Client = hanging{hooked(c), new(atomic.Bool)} })
	needs.Programs(t, "python3")
	c := exec.Command("python3", "-Sc", `
import signal
signal.signal(signal.SIGINT, signal.default_int_handler)
print('up', flush=True)
try: open('hang', 'w')
except KeyboardInterrupt: print('ended')`)
	r.enter(c)
	out, err := c.StdoutPipe()
	r.ok(err)
	r.ok(c.Start())
	_, err = io.ReadFull(out, make([]byte, 3))
	r.ok(err)
	r.eventually("it waits in open(2)", func() bool { return procfs.InOpen(uint32(c.Process.Pid)) })
	r.ok(c.Process.Signal(os.Interrupt))
	if got, err := io.ReadAll(out); err != nil || string(got) != "ended\n" {
		t.Fatalf("%q, %v", got, err)
	}
	r.ok(c.Wait())
}
