package fuse

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/lru/capacity"
	"eggsfs/internal/testing/fstest"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// TestMain has the test binary do what no shell does, for tests that need a program.
func TestMain(m *testing.M) {
	if name := os.Getenv("EGGS_HELPER"); name != "" {
		helper := helpers[name]
		if helper == nil {
			fmt.Println("no helper", name)
			os.Exit(2)
		}
		if err := helper(os.Args[1:]); err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	if err := flag.Set("test.parallel", parallelTests); err != nil {
		panic(err)
	}
	// keepOffMount makes a child close descriptor 3, which therefore must never be a file of a mount.
	if _, err := unix.Open(os.DevNull, unix.O_RDONLY|unix.O_CLOEXEC, 0); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

// testMount is one cluster, mounted twice. Each mount has its own client with leases, as eggsfuse has.
type testMount struct {
	*testing.T
	world         *memcluster.World // nil with EGGS_TEST_CLUSTER
	api           *client.Client    // of no mount: it has no leases, and no hook
	clients       []*client.Client  // of the mounts
	hook          memcluster.Hook   // sees the calls of all mounts
	writeBehind   bool
	root          eggs.InodeID // what is mounted
	volume        eggs.InodeID // to which the mounts are confined; 0: none
	dir, otherDir string       // the two mount points
	m, second     *Mounted
	log           *lockedBuffer
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func newTestMount(t *testing.T, change ...func(*Config)) *testMount {
	t.Helper()
	r := newUnmounted(t)
	r.mountBoth(change...)
	return r
}

// newUnmounted starts a cluster in memory, and mounts nothing.
//
// With EGGS_TEST_CLUSTER=ADDR[,ADDR…] and EGGS_KEY_FILE it uses a new directory of a running cluster instead. With
// EGGS_TEST_WRITE_BEHIND=1 the mounts of all tests have write-behind. Some tests apply to neither. With
// EGGS_TEST_VOLUME=1 the mounts of a cluster in memory have a key that is confined to a volume.
// EGGS_TEST_TINY_CACHES=1 minimizes all caches, and EGGS_TEST_OLD_KERNEL=1 sets testConfig.oldKernel.
// EGGS_TEST_DIRECT_IO=1 sets Config.DirectIO.
func newUnmounted(t *testing.T) *testMount {
	t.Helper()
	if os.Getenv("EGGS_TEST_CLUSTER") == "" {
		return newInMemory(t, memcluster.Config{Nodes: 1, Disks: 1}) // redundancy is not the mount's matter
	}
	r := newFixture(t)
	r.api = r.connect(client.Options{})
	r.root = memcluster.Mkdir(t, r.api, r.api.Root(), fmt.Sprint("test-", time.Now().UnixNano()))
	return r
}

// newInMemory is newUnmounted for a cluster in memory of any size.
func newInMemory(t *testing.T, c memcluster.Config) *testMount {
	t.Helper()
	r := newFixture(t)
	r.world = memcluster.New(t, c)
	r.api = r.connect(client.Options{})
	if os.Getenv("EGGS_TEST_VOLUME") != "" {
		r.confine()
	}
	return r
}

// confine makes a volume, to which the later mounts are confined. r.api keeps the cluster key.
func (r *testMount) confine() {
	r.Helper()
	r.volume = memcluster.MakeVolume(r, r.api, eggs.Root, "volume", nil)
	r.root = r.volume
}

// clusterPath returns the path by which r.api finds a name in the mounted directory.
func (r *testMount) clusterPath(name string) string {
	r.Helper()
	dir, err := r.api.PathOf(r.Context(), r.root)
	r.ok(err)
	return dir + "/" + name
}

// newFixture returns a testMount without a cluster.
func newFixture(t *testing.T) *testMount {
	t.Helper()
	needs.Mount(t)
	r := &testMount{T: t, root: eggs.Root, log: &lockedBuffer{}}
	if os.Getenv("EGGS_TEST_TINY_CACHES") != "" {
		t.Cleanup(capacity.Minimize())
	}
	r.writeBehind = strings.HasPrefix(t.Name(), "TestWriteBehind/") || os.Getenv("EGGS_TEST_WRITE_BEHIND") != ""
	t.Cleanup(func() {
		if log := r.log.String(); t.Failed() {
			t.Logf("end of the mounts' log:\n%s", log[max(0, len(log)-8000):])
		}
	})
	return r
}

func (r *testMount) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(r.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// connect returns a new client, which is closed when the test ends.
func (r *testMount) connect(o client.Options) *client.Client {
	r.Helper()
	if o.Logger = r.logger(); r.world != nil {
		return r.world.ClientWith(o)
	}
	c, err := client.Open(r.Context(), client.Config{
		Addrs: strings.Split(os.Getenv("EGGS_TEST_CLUSTER"), ","), Logger: o.Logger,
		Lease: o.Lease, WriteBehind: o.WriteBehind,
	})
	r.ok(err)
	r.Cleanup(func() { c.Close() })
	return c
}

// newClient returns a client for one more mount.
func (r *testMount) newClient() *memcluster.Hooked {
	r.Helper()
	o := client.Options{Lease: true, WriteBehind: r.writeBehind, Logger: r.logger()}
	var c *client.Client
	if r.volume != 0 {
		c = r.world.ConfinedClient(r.volume, o)
	} else {
		c = r.connect(o)
	}
	r.clients = append(r.clients, c)
	return r.hook.Wrap(c)
}

// hooked returns the client of a Config that testMount.mount has made, for a test that overrides some of its methods.
func hooked(c *Config) *memcluster.Hooked { return c.Client.(*memcluster.Hooked) }

// refusesMapping checks that a finished file cannot be changed through a mapping of its descriptor.
func (r *testMount) refusesMapping(f *os.File) {
	r.Helper()
	if !r.m.fs.config.DirectIO {
		_, err := unix.Mmap(int(f.Fd()), 0, 1, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		r.errno("a shared mapping", err, unix.ENODEV)
		return
	}
	out, _ := r.try(fmt.Sprintf(`ulimit -c 0; python3 -Sc 'import mmap, sys
f = open(sys.argv[1], "r+b"); mmap.mmap(f.fileno(), 0)[0] = 1' '%s'; kill -l $?`, f.Name()))
	if !strings.HasSuffix(out, "BUS\n") {
		r.Errorf("a write through a shared mapping: %s, want SIGBUS", out)
	}
}

func (r *testMount) mountBoth(change ...func(*Config)) {
	r.Helper()
	r.m, r.dir = r.mount(change...)
	r.second, r.otherDir = r.mount(change...)
}

func (r *testMount) mount(change ...func(*Config)) (*Mounted, string) {
	r.Helper()
	dir := r.TempDir()
	c := Config{Client: r.newClient(), Root: r.root, Mountpoint: dir, Logger: r.logger(), SpillDir: os.TempDir()}
	c.test.oldKernel = os.Getenv("EGGS_TEST_OLD_KERNEL") != ""
	for _, f := range change {
		f(&c)
	}
	if strings.HasPrefix(r.Name(), "TestDirectIO/") || os.Getenv("EGGS_TEST_DIRECT_IO") != "" {
		c.DirectIO = !c.test.oldKernel
	}
	m, err := Mount(c)
	if err != nil && strings.Contains(err.Error(), "lacks FUSE_DIRECT_IO_ALLOW_MMAP") {
		r.Skip("needs Linux 6.6")
	}
	r.ok(err)
	r.Cleanup(func() {
		r.hook.Set(nil) // the shutdown saves files whose RELEASE has not come yet
		if err := m.Unmount(); err != nil {
			r.Error(err)
		}
		// RELEASE is asynchronous.
		r.eventually("all memory is released", func() bool { return m.fs.limits.MemoryUsed() == 0 })
		if s := m.fs.limits.SpillUsed(); s != 0 {
			r.Errorf("%d bytes of local files were not given back", s)
		}
	})
	return m, dir
}

// allClosed reports whether the first mount has released all files that were written or are changeable.
func (r *testMount) allClosed() bool { return r.m.fs.vfs.Stats().Files == 0 }

// finished waits for the RELEASE of the files that were written. Until then a write may still start a new version.
func (r *testMount) finished() {
	r.Helper()
	r.eventually("all written files are released", r.allClosed)
}

// block makes matching calls wait until the function that it returns is called.
func (r *testMount) block(match func(memcluster.Call) bool) (unblock func()) {
	done := make(chan struct{})
	r.hook.Set(func(c memcluster.Call) error {
		if match(c) {
			<-done
		}
		return nil
	})
	return func() { close(done) }
}

// version returns the file that has a name in the root.
func (r *testMount) version(name string) eggs.InodeID {
	r.Helper()
	e, err := r.api.Lookup(r.Context(), r.root, name)
	r.ok(err)
	return e.Target
}

// versions returns the earlier versions of a name in the root, oldest first.
func (r *testMount) versions(name string) []client.Version {
	r.Helper()
	all, err := r.api.Versions(r.Context(), r.root, name)
	r.ok(err)
	return slices.DeleteFunc(all, func(v client.Version) bool { return v.To == 0 })
}

// mkdirWithFiles makes a directory of n empty files. It bypasses the kernel and commits in batches, which is much
// faster.
func (r *testMount) mkdirWithFiles(name string, n int) eggs.InodeID {
	r.Helper()
	c := r.connect(client.Options{WriteBehind: true})
	dir := memcluster.Mkdir(r, c, r.root, name)
	for i := range n {
		memcluster.Put(r, c, dir, fmt.Sprint(i), 0)
	}
	r.ok(c.Close())
	return dir
}

// enter has a command run in the first mount. A shell goes there: until a new process runs its program, it holds up the
// garbage collector of this one, and with it the mount that it waits for.
func (r *testMount) enter(c *exec.Cmd) {
	c.Args = append([]string{"sh", "-c", `cd "$0" && exec "$@"`, r.dir, c.Path}, c.Args[1:]...)
	c.Path = "/bin/sh"
	keepOffMount(c)
}

// highFile has a descriptor above all that tests open.
var highFile = sync.OnceValue(func() *os.File {
	fd, err := unix.FcntlInt(os.Stdin.Fd(), unix.F_DUPFD_CLOEXEC, 1000)
	if err != nil {
		panic(err)
	}
	return os.NewFile(uintptr(fd), "high")
})

// keepOffMount keeps a new process from closing a file of the mount before it runs its program, for the same reason.
// Go's child may move a pipe to the descriptor after the highest one that it is given, which closes what is there.
func keepOffMount(c *exec.Cmd) *exec.Cmd {
	c.ExtraFiles = append(c.ExtraFiles, highFile())
	return c
}

// optionalPrograms matches the programs of scripts that a minimal system lacks.
var optionalPrograms = regexp.MustCompile(`\b([gs]etfacl|[gs]etfattr|git|python3|rsync|sqlite3)\b`)

// try runs a script in the first mount, with $D and $O the two mounts.
func (r *testMount) try(script string) (string, error) {
	needs.Programs(r.T, optionalPrograms.FindAllString(script, -1)...)
	c := exec.Command("bash", "-c", script)
	r.enter(c)
	c.Env = append(os.Environ(), "D="+r.dir, "O="+r.otherDir, "HOME="+os.TempDir(), "LC_ALL=C")
	out, err := c.CombinedOutput()
	return string(out), err
}

// sh runs a script that must succeed.
func (r *testMount) sh(script string) string {
	r.Helper()
	out, err := r.try("set -e; " + script)
	if err != nil {
		r.Fatalf("%s\n%v: %s", script, err, out)
	}
	return out
}

func (r *testMount) path(name string) string  { return filepath.Join(r.dir, name) }
func (r *testMount) other(name string) string { return filepath.Join(r.otherDir, name) }

// reads checks what the other mount reads.
func (r *testMount) reads(name, want string) {
	r.Helper()
	got, err := os.ReadFile(r.other(name))
	if err != nil || string(got) != want {
		r.Fatalf("%s reads %q, %v on the other mount; want %q", name, clip(string(got)), err, clip(want))
	}
}

func clip(s string) string {
	if len(s) > 100 {
		return fmt.Sprintf("%s… (%d bytes)", s[:100], len(s))
	}
	return s
}

// absent checks that the other mount does not find a name.
func (r *testMount) absent(name string) {
	r.Helper()
	if _, err := os.Lstat(r.other(name)); !os.IsNotExist(err) {
		r.Fatalf("%s on the other mount: %v, want ENOENT", name, err)
	}
}

// eventually waits for something that no close waits for.
func (r *testMount) eventually(what string, ok func() bool) {
	r.Helper()
	wait.Until(r, what, ok)
}

// appears waits until a path exists.
func (r *testMount) appears(what, path string) {
	r.Helper()
	wait.NoError(r, what, func() error { _, err := os.Stat(path); return err })
}

func (r *testMount) errno(what string, err error, want syscall.Errno) {
	r.Helper()
	if got, _ := errors.AsType[syscall.Errno](err); got != want {
		r.Fatalf("%s: %v, want %v", what, err, want)
	}
}

func (r *testMount) create(name string) *os.File {
	r.Helper()
	f, err := os.OpenFile(r.path(name), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	r.ok(err)
	return f
}

func (r *testMount) ok(err error) {
	r.Helper()
	require.NoError(r, err)
}

// helper returns the test binary as a command that does one thing.
func (r *testMount) helper(name string, args ...string) *exec.Cmd {
	r.Helper()
	exe, err := os.Executable()
	r.ok(err)
	c := exec.Command(exe, args...)
	c.Env = append(os.Environ(), "EGGS_HELPER="+name)
	r.enter(c)
	return c
}

// startPiped starts a command with pipes to its standard input and output.
func (r *testMount) startPiped(c *exec.Cmd) (io.WriteCloser, io.Reader) {
	r.Helper()
	in, err := c.StdinPipe()
	r.ok(err)
	out, err := c.StdoutPipe()
	r.ok(err)
	r.ok(c.Start())
	return in, out
}

var helpers = map[string]func(args []string) error{
	"link-mapped": helpLinkMapped,
	"mmap":        helpMmap, "stat": helpStat, "fill": helpFill, "count": helpCount, "reopen": helpReopen,
}

// helpMmap writes a file through a mapping: before the close, or after it.
func helpMmap(args []string) error {
	f, err := os.OpenFile(args[0], os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	size := 300_000
	if err := f.Truncate(int64(size)); err != nil {
		return err
	}
	p, err := unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	early := args[1] == "close-first"
	if early {
		if err := f.Close(); err != nil {
			return err
		}
		if len(args) > 2 { // the other mount must not see it now
			if _, err := os.Stat(args[2]); !os.IsNotExist(err) {
				return fmt.Errorf("visible while mapped: %v", err)
			}
		}
	}
	copy(p, fstest.Pattern(size, 9))
	if err := unix.Munmap(p); err != nil {
		return err
	}
	if !early {
		return f.Close()
	}
	return nil
}

// helpStat stats a path once, and prints whether it is absent.
func helpStat(args []string) error {
	_, err := os.Stat(args[0])
	fmt.Println(strings.Contains(fmt.Sprint(err), "no such file"))
	return nil
}

func createMode(mode uint32) client.CreateOptions { return client.CreateOptions{Mode: mode} }
