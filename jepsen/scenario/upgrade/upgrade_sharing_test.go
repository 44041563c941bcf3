//go:build upgrade

package upgrade

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
	"eggsfs/wire"
)

const hangLimit = 5 * time.Minute // of one pair of mounts

// peer is a mount of a release or of this checkout.
type peer struct {
	*cluster.Mount
	name string
}

// peers are mounts of a release and of this checkout on one cluster.
type peers struct {
	t       *testing.T
	c       *cluster.Cluster
	all     []peer
	current []peer // those of this checkout
	old     peer
	dirs    int
}

// shareDuringUpgrade has mounts of the release and of this checkout use the same directories during an upgrade: O_EXCL
// has one winner, rmdir(2) works, two writers of one file lose nothing, and locks exclude each other.
func shareDuringUpgrade(t *testing.T, r release) {
	c := scenario.StartOf(t, r.bin, 3, "--block-services", "3", "--reserve", "1 MiB")
	waitProtocol(t, c, r.protocol)
	p := &peers{t: t, c: c}
	p.current = []peer{
		p.mount("new", scenario.Binaries()), p.mount("new with write-behind", scenario.Binaries(), "--write-behind"),
	}
	p.old = p.mount(r.number, r.bin)

	// A name that is reserved and locked during the whole upgrade.
	path := p.mkdir(p.current[0]) + "/held"
	held := p.create(p.current[0], path, os.O_EXCL)
	require.NoError(t, tryLock(held))

	p.step("no node is new")
	p.copies(r)
	for i, n := range c.Nodes() {
		upgradeNode(t, c, n)
		if i == 0 {
			p.step("one node is new")
		}
	}
	waitProtocol(t, c, int(wire.MaxVersion))
	p.step("the protocol is new")
	p.copies(r)

	p.expectTaken(p.all[1:], path)
	p.finish(p.current[0], held, path)
	p.eggs("fsck")
}

// eggs runs the eggs command of this checkout.
func (p *peers) eggs(args ...string) {
	p.t.Helper()
	_, err := p.c.EggsOf(p.t.Context(), scenario.Binaries(), args...)
	require.NoError(p.t, err)
}

func (p *peers) mount(name, bin string, flags ...string) peer {
	m, err := p.c.MountOf(bin, flags...)
	require.NoError(p.t, err)
	p.all = append(p.all, peer{m, name})
	return peer{m, name}
}

// mkdir makes a directory, and returns its path in the cluster. A new mount gets a delegation for it.
func (p *peers) mkdir(by peer) string {
	p.t.Helper()
	p.dirs++
	dir := fmt.Sprint("/dir", p.dirs)
	require.NoError(p.t, os.Mkdir(by.Dir+dir, 0o755))
	return dir
}

// mkdirChangeable makes a directory for changeable files, and returns its path in the cluster.
func (p *peers) mkdirChangeable() string {
	p.dirs++
	dir := fmt.Sprint("/dir", p.dirs)
	p.eggs("mkdir", dir)
	p.eggs("policy", "set", dir, "files=changeable")
	return dir
}

func (p *peers) create(by peer, path string, flags int) *os.File {
	p.t.Helper()
	f, err := os.OpenFile(by.Dir+path, os.O_WRONLY|os.O_CREATE|flags, 0o644)
	require.NoError(p.t, err)
	p.t.Cleanup(func() { f.Close() }) // before the mounts are closed
	return f
}

// finish writes and closes a file, and reads it through every mount.
func (p *peers) finish(by peer, f *os.File, path string) {
	p.t.Helper()
	_, err := f.WriteString(by.name)
	require.NoError(p.t, errors.Join(err, f.Close()))
	for _, m := range p.all {
		if got, err := os.ReadFile(m.Dir + path); err != nil || string(got) != by.name {
			p.t.Errorf("mount %q reads %q from %s, want %q (%v)", m.name, got, path, by.name, err)
		}
	}
}

func (p *peers) expectTaken(mounts []peer, path string) {
	p.t.Helper()
	for _, m := range mounts {
		f, err := os.OpenFile(m.Dir+path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		if !errors.Is(err, syscall.EEXIST) {
			f.Close()
			p.t.Errorf("O_EXCL of %s on mount %q: %v, want EEXIST", path, m.name, err)
		}
	}
}

func tryLock(f *os.File) error { return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) }

// step tries each new mount beside that of the release.
func (p *peers) step(name string) {
	p.t.Log(name)
	hangs := time.AfterFunc(hangLimit, func() {
		p.t.Errorf("%s: a mount hangs for %s", name, hangLimit)
		for _, m := range p.all {
			m.Kill()
		}
	})
	defer hangs.Stop()
	for _, now := range p.current {
		hangs.Reset(hangLimit)
		p.t.Logf("mount %q beside %q", now.name, p.old.name)
		p.exclusive(p.mkdir(now), now, p.old)
		p.exclusive(p.mkdir(now), p.old, now)
		p.rmdir(now, p.old)
		p.lock(now, p.old)
		p.writeTogether(now, p.old)
		p.writeTogether(p.old, now)
	}
	p.race()
	p.append()
}

// exclusive checks that a name is taken as soon as O_EXCL has returned.
func (p *peers) exclusive(dir string, first, second peer) {
	f := p.create(first, dir+"/file", os.O_EXCL)
	p.expectTaken([]peer{second}, dir+"/file")
	p.finish(first, f, dir+"/file")
}

// race has all mounts create the same names with O_EXCL at once.
func (p *peers) race() {
	dir := p.mkdir(p.current[0])
	for i := range 10 {
		path := fmt.Sprint(dir, "/", i)
		files, errs := make([]*os.File, len(p.all)), make([]error, len(p.all))
		var wg sync.WaitGroup
		for j, m := range p.all {
			wg.Go(func() { files[j], errs[j] = os.OpenFile(m.Dir+path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644) })
		}
		wg.Wait()
		lost := 0
		for j, err := range errs {
			if err == nil {
				p.finish(p.all[j], files[j], path)
			} else if errors.Is(err, syscall.EEXIST) {
				lost++
			}
		}
		if lost != len(errs)-1 || !slices.Contains(errs, nil) {
			p.t.Errorf("O_EXCL of %s must have one winner, and EEXIST for the others: %v", path, errs)
		}
	}
}

// rmdir checks that a new mount's writer keeps its directory, and that the directory can be removed right after.
func (p *peers) rmdir(now, other peer) {
	dir := p.mkdir(now)
	f := p.create(now, dir+"/file", os.O_TRUNC)
	if err := syscall.Rmdir(other.Dir + dir); !errors.Is(err, syscall.ENOTEMPTY) {
		p.t.Errorf("rmdir of %s beside a writer: %v, want ENOTEMPTY", dir, err)
	}
	p.finish(now, f, dir+"/file")
	require.NoError(p.t, syscall.Unlink(other.Dir+dir+"/file"))
	// The writer's RELEASE follows its close(2), and may not have been handled yet.
	wait.NoError(p.t, "rmdir of "+dir, func() error { return syscall.Rmdir(other.Dir + dir) })
}

// lock checks that a lock excludes another mount, and that it blocks nothing else.
func (p *peers) lock(now, other peer) {
	dir := p.mkdir(now)
	path := dir + "/lock"
	require.NoError(p.t, os.WriteFile(now.Dir+path, nil, 0o644))
	var files [2]*os.File
	for i, m := range []peer{now, other} {
		f, err := os.Open(m.Dir + path)
		require.NoError(p.t, err)
		defer f.Close()
		files[i] = f
	}
	require.NoError(p.t, tryLock(files[0]))
	if err := tryLock(files[1]); !errors.Is(err, syscall.EWOULDBLOCK) {
		p.t.Errorf("flock of %s, which another mount has locked: %v, want EWOULDBLOCK", path, err)
	}
	p.exclusive(dir, other, now)
	require.NoError(p.t, os.Mkdir(other.Dir+dir+"/sub", 0o755))
	require.NoError(p.t, files[0].Close())
	require.NoError(p.t, syscall.Flock(int(files[1].Fd()), syscall.LOCK_EX))
}

// append has all mounts append to one log at once.
func (p *peers) append() {
	dir := p.mkdirChangeable()
	var want []string
	var script strings.Builder
	for i, m := range p.all {
		for line := range 10 {
			want = append(want, fmt.Sprint(i, "-", line))
		}
		fmt.Fprintf(&script, "for line in {0..9}; do echo %d-$line >>%s/log; done &\n", i, m.Dir+dir)
	}
	scenario.Sh(p.t, "%swait", script.String())
	for _, m := range p.all {
		b, err := os.ReadFile(m.Dir + dir + "/log")
		if got := slices.Sorted(strings.FieldsSeq(string(b))); err != nil || !slices.Equal(got, want) {
			p.t.Errorf("mount %q reads the lines %v from %s/log, want %v (%v)", m.name, got, dir, want, err)
		}
	}
}
