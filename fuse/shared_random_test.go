package fuse

import (
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/internal/client/peers"
	"eggsfs/internal/mount/spool"
	"eggsfs/internal/testing/fstest"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

const (
	sharedMounts = 3
	sharedSteps  = 80
	sharedSlots  = 6
	// refusedUser tries O_EXCL on names that are being written. It would find placeholders afterwards (locks.md).
	refusedUser = 1003
	sharedBytes = 3 * spool.MinMemory // content lies in memory, in a stream, and in an overlay
)

var (
	sharedNames = []string{"a", "a", "a", "b", "b", "d/a"}
	sharedUsers = []int{1001, 1002}
)

// TestRandomMounts has one thread issue random calls to three mounts and to a local directory, as two users. The
// results must be the same, except by the rules of docs/reference/shared-files.md, which the workloads name where they
// apply them. The third mount has write-behind; with EGGS_TEST_WRITE_BEHIND=1 all do. A failing run is shrunk.
func TestRandomMounts(t *testing.T) {
	needs.Root(t)
	if inOwnProcess(t) {
		return
	}
	c := newSharedCluster(t)
	for seed := range seed.Runs(t, 12, 526494) {
		for _, w := range sharedWorkloads {
			c.check(w, seed)
		}
	}
	t.Logf("%d calls", c.calls)
}

// sharedWorkload chooses calls, and checks their results.
type sharedWorkload struct {
	name       string
	changeable bool
	start      func(*sharedRun) (step, finish func())
}

var sharedWorkloads = []sharedWorkload{
	{"changes in place", true, startInPlace},
	{"write-once files", false, startWholeFiles},
	{"copies over changeable files", true, startWholeFiles},
}

// sharedCluster is what all runs share.
type sharedCluster struct {
	*testMount
	mounts      []*Mounted
	points      []string
	local       string
	stranger    *stranger
	runs, calls int
}

// newSharedCluster binds the test to its thread, which takes the ids of the users.
func newSharedCluster(t *testing.T) *sharedCluster {
	r := newUnmounted(t)
	c := &sharedCluster{testMount: r, local: t.TempDir()}
	for i := range sharedMounts {
		r.writeBehind = r.writeBehind || i == sharedMounts-1
		m, dir := r.mount(func(c *Config) { c.FileMemory, c.test.pollInterval = spool.MinMemory, time.Hour })
		c.mounts, c.points = append(c.mounts, m), append(c.points, dir)
	}
	r.ok(os.Chmod(filepath.Dir(c.local), 0o755))
	c.stranger = startStranger(r)
	runtime.LockOSThread()
	umask := unix.Umask(0)
	t.Cleanup(func() { unix.Umask(umask) })
	return c
}

func allSteps() (steps []uint64) {
	for i := range uint64(sharedSteps) {
		steps = append(steps, i)
	}
	return steps
}

// check runs a seed. After a failure it leaves out each step that the failure does not need.
func (c *sharedCluster) check(w sharedWorkload, seed uint64) {
	steps := allSteps()
	failure := c.run(w, seed, steps)
	if failure == "" {
		return
	}
	for i := range slices.Backward(steps) {
		fewer := slices.Delete(slices.Clone(steps), i, i+1)
		if shorter := c.run(w, seed, fewer); shorter != "" {
			steps, failure = fewer, shorter
		}
	}
	c.Fatalf("%s, EGGS_SEED=%d:\n%s", w.name, seed, failure)
}

// run takes some steps of a seed in a new directory. It returns the calls up to the first wrong result, or "".
func (c *sharedCluster) run(w sharedWorkload, seed uint64, steps []uint64) (failure string) {
	c.runs++
	r := &sharedRun{sharedCluster: c, top: fmt.Sprint(c.runs), changeable: w.changeable, fds: map[int]bool{}}
	top := memcluster.Mkdir(c, c.api, c.root, r.top)
	c.ok(c.api.SetPolicy(c.Context(), top, &wire.Policies{Files: &wire.FilesPolicy{Changeable: w.changeable}}, 0))
	for _, m := range []int{onDisk, 0} {
		c.ok(os.MkdirAll(r.at(m, "d"), 0o777))
		c.ok(os.Chmod(r.at(m, ""), 0o777))
	}
	defer func() {
		r.become(0)
		for fd := range r.fds {
			_ = r.close(fd) // only a failed run leaves some
		}
		c.stranger.ask("")
		c.ok(os.RemoveAll(r.at(onDisk, "")))
		if p := recover(); p == errWrongResult {
			failure = r.did.String()
		} else if p != nil {
			panic(p)
		}
	}()
	step, finish := w.start(r)
	for _, n := range steps {
		r.Rand = rand.New(rand.NewPCG(seed, n))
		r.become(sharedUsers[r.IntN(5)/4])
		step()
	}
	finish()
	r.become(0)
	for m := range sharedMounts {
		for _, name := range slices.Compact(slices.Clone(sharedNames)) {
			r.compareFile(m, name)
		}
	}
	return ""
}

// onDisk is the number of the local directory among the mounts.
const onDisk = -1

var errWrongResult = errors.New("a wrong result")

// sharedRun is one directory on the mounts and on the local disk.
type sharedRun struct {
	*sharedCluster
	*rand.Rand // of the present step
	top        string
	changeable bool
	user       int
	fds        map[int]bool
	did        strings.Builder
}

func (r *sharedRun) at(m int, name string) string {
	if m == onDisk {
		return filepath.Join(r.local, r.top, name)
	}
	return filepath.Join(r.points[m], r.top, name)
}

func (r *sharedRun) become(user int) {
	r.user = user
	r.ok(unix.Setfsgid(user))
	r.ok(unix.Setfsuid(user))
}

func (r *sharedRun) open(m int, name string, flags int) (int, error) {
	fd, err := unix.Open(r.at(m, name), flags|unix.O_CLOEXEC, 0o666)
	if err == nil {
		r.fds[fd] = true
	}
	return fd, err
}

// openBelowRenamed opens a name from a working directory that another mount has renamed.
func (r *sharedRun) openBelowRenamed(m int, name string, flags int) (int, error) {
	cwd, err := r.open(m, "", unix.O_PATH)
	r.ok(err)
	defer r.close(cwd)
	user := r.user
	r.become(0)
	r.both((m+1)%sharedMounts, "rename the top", func(m int) any { return unix.Rename(r.at(m, ""), r.at(m, "")+"+") })
	r.become(user)
	r.top += "+"
	fd, err := unix.Openat(cwd, name, flags|unix.O_CLOEXEC, 0o666)
	if err == nil {
		r.fds[fd] = true
	}
	return fd, err
}

func (r *sharedRun) close(fd int) error {
	delete(r.fds, fd)
	return unix.Close(fd)
}

// expect records a call on a mount, and ends the run unless it has the wanted result.
func (r *sharedRun) expect(m int, call string, got, want any) {
	r.calls++
	fmt.Fprintf(&r.did, "mount %d, user %d: %s: %v\n", m, r.user, call, got)
	if fmt.Sprint(got) != fmt.Sprint(want) {
		fmt.Fprintf(&r.did, "want %v", want)
		panic(errWrongResult)
	}
}

// both makes a call on a mount and on the local disk, and compares the results.
func (r *sharedRun) both(m int, call string, do func(m int) any) any {
	got := do(m)
	r.expect(m, call, got, do(onDisk))
	return got
}

func (r *sharedRun) compareFile(m int, name string) {
	r.both(m, "read "+name, func(m int) any {
		var st unix.Stat_t
		if err := unix.Stat(r.at(m, name), &st); err != nil {
			return err
		}
		fd, err := r.open(m, name, unix.O_RDONLY)
		if err != nil {
			return err
		}
		defer r.close(fd)
		return fmt.Sprintf("mode %o, owner %d, %d links, size %d, %s",
			st.Mode, st.Uid, st.Nlink, st.Size, readAt(fd, 0, int(st.Size)+1))
	})
}

func readAt(fd int, off int64, size int) string {
	p := make([]byte, size)
	n, err := unix.Pread(fd, p, off)
	return fmt.Sprintf("%d bytes %08x %v", n, crc32.ChecksumIEEE(p[:max(n, 0)]), err)
}

// changeName makes one of the calls that take only names. op is from 0 to 4.
func (r *sharedRun) changeName(op, m int, name, to string) {
	switch mode := []uint32{0o600, 0o644, 0o666, 0o662}[r.IntN(4)]; op {
	case 0, 1:
		r.both(m, "rename "+name+" "+to, func(m int) any { return unix.Rename(r.at(m, name), r.at(m, to)) })
	case 2:
		r.both(m, "link "+name+" "+to, func(m int) any { return unix.Link(r.at(m, name), r.at(m, to)) })
	case 3:
		r.both(m, "unlink "+name, func(m int) any { return unix.Unlink(r.at(m, name)) })
	default:
		r.both(m, fmt.Sprintf("chmod %s %o", name, mode), func(m int) any { return unix.Chmod(r.at(m, name), mode) })
	}
}

// inode returns the number of a file on the local disk, or 0. The file stays open, so that its number is not used
// again.
func (r *sharedRun) inode(name string) uint64 {
	fd, err := r.open(onDisk, name, unix.O_PATH)
	if err != nil {
		return 0
	}
	return r.fstat(fd).Ino
}

func (r *sharedRun) fstat(fd int) (st unix.Stat_t) {
	r.ok(unix.Fstat(fd, &st))
	return st
}

func (r *sharedRun) name() string { return sharedNames[r.IntN(len(sharedNames))] }

// offset returns one that is often 0, and often in the first pages.
func (r *sharedRun) offset() int64 {
	return r.Int64N([]int64{1, 100, 10_000, sharedBytes}[r.IntN(4)])
}

func (r *sharedRun) data() []byte {
	return fstest.Pattern(1+r.IntN(sharedBytes>>r.IntN(14)), byte(r.Uint32()))
}

// evict ends all registrations of a mount, as a pause of half a minute would.
func (r *sharedRun) evict(m int) {
	r.ok(r.clients[m].Flush(r.Context()))
	top, err := r.api.Lookup(r.Context(), r.root, r.top)
	r.ok(err)
	_, err = peers.Evict(r.Context(), r.api, r.clients[m].ID(), top.Target)
	r.expect(m, "evicted", err, nil)
}

func flagNames(flags int) string {
	s := []string{"O_RDONLY", "O_WRONLY", "O_RDWR"}[flags&unix.O_ACCMODE]
	for i, bit := range []int{unix.O_CREAT, unix.O_EXCL, unix.O_TRUNC, unix.O_APPEND} {
		if flags&bit != 0 {
			s += []string{"|O_CREAT", "|O_EXCL", "|O_TRUNC", "|O_APPEND"}[i]
		}
	}
	return s
}
