//go:build nfs

package nfs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/scenario"
)

// The tests of this file use Linux's NFS server and client: make kernel-test PART=NFS.

func TestNFS(t *testing.T) {
	s := startNFS(t)
	s.run(t, "durable", "", nfsIsDurable)
	s.run(t, "write-once", "", nfsRefusesWriteOnce)
	s.run(t, "close-to-open", "", nfsSeesOtherMounts)
	s.run(t, "handles", "", nfsKeepsHandles)
	s.run(t, "locks", "", nfsLocks)
	s.run(t, "large", "", nfsExceedsSpillMax)
	s.stop(t)
	s.start(t, "async")
	s.run(t, "refusals", "", func(c nfsClient) {
		c.fails(os.WriteFile(c.nfs+"async", nil, 0o644), unix.EROFS)
		c.fails(unix.Access(c.nfs+".snapshot", 0), unix.EACCES)
	})
	setKernel(t, "sys/fs/leases-enable", "1")
	scenario.Sh(t, "%s/eggsfuse --export %s/handles /mnt 2>&1 | grep fs.leases-enable=0", scenario.Binaries(),
		t.TempDir())
}

func TestNFSFaults(t *testing.T) {
	s := startNFS(t)
	s.run(t, "refused-publish", "write=wait", nfsResendsAfterRefusal)
	s.run(t, "crash", "write=wait", nfsResendsAfterCrash)
	s.run(t, "copy", "", nfsCopiesThroughFaults)
}

// An ordinary mount left the handle at the empty file that the server had created.
func nfsIsDurable(c nfsClient) {
	data := noise(300_000)
	c.put(c.nfs+"f", data)
	c.has(c.local+"f", data)
	c.evict()
	out := c.TempDir() + "/out"
	scenario.Sh(c.T, "mv %sf %s", c.nfs, out)
	c.has(out, data)

	f := c.open(c.nfs+"g", os.O_RDWR|os.O_CREATE|os.O_EXCL)
	_, err := f.WriteString(data)
	c.ok(errors.Join(err, f.Sync()))
	c.has(c.local+"g", data)
	c.ok(f.Truncate(5)) // no COMMIT follows
	c.has(c.local+"g", data[:5])
	if c.version != "3" {
		c.ok(unix.Fallocate(int(f.Fd()), 0, 0, 6))
		c.has(c.local+"g", data[:5]+"\x00")
	}
	c.put(c.nfs+"g", "overwritten")
	c.fails(os.WriteFile(c.export.Dir+c.path+"g", nil, 0), unix.EROFS)
	c.has(c.local+"g", "overwritten")
}

func nfsRefusesWriteOnce(c nfsClient) {
	name := "../../once/f" + c.version
	c.put(c.local+name, "kept")
	c.fails(os.WriteFile(c.nfs+name+"-new", []byte("x"), 0o644), unix.EROFS)
	c.fails(unix.Access(c.local+name+"-new", 0), unix.ENOENT)
	c.fails(os.WriteFile(c.nfs+name, []byte("x"), 0o644), unix.EROFS)
	f, err := os.OpenFile(c.nfs+name, os.O_WRONLY|os.O_APPEND, 0)
	if err == nil { // version 3 has no OPEN
		_, err = f.WriteString("x")
		err = errors.Join(err, f.Close())
	}
	c.fails(err, unix.EROFS)
	c.has(c.local+name, "kept")
	c.has(c.nfs+name, "kept")

	c.put(c.nfs+"received", "moved")
	c.ok(os.Rename(c.nfs+"received", c.nfs+name))
	c.has(c.local+name, "moved")
}

func nfsSeesOtherMounts(c nfsClient) {
	for _, name := range []string{"f", "../../once/g" + c.version} {
		for _, data := range []string{"first", "other", noise(100_000), "short"} {
			c.put(c.local+name, data)
			c.has(c.nfs+name, data)
			c.open(c.nfs+name, os.O_RDONLY)
		}
	}
}

func nfsKeepsHandles(c nfsClient) {
	c.ok(os.MkdirAll(c.nfs+"a/b", 0o755))
	dir := c.open(c.nfs+"a/b", os.O_RDONLY)
	files := map[string]*os.File{}
	for _, name := range []string{"a/b/moved", "linked", "renamed"} {
		c.put(c.nfs+path.Base(name)+".0", "old")
		files[name] = c.open(c.nfs+path.Base(name)+".0", os.O_RDONLY|unix.O_DIRECT)
	}
	c.ok(os.Rename(c.nfs+"moved.0", c.nfs+"a/b/moved"))
	c.ok(os.Rename(c.local+"renamed.0", c.local+"renamed"))
	c.ok(errors.Join(os.Link(c.local+"linked.0", c.local+"linked"), os.Remove(c.local+"linked.0")))
	collect := func() { scenario.Run(c.T, c.c, "gc", "--now", "--yes", c.path) }
	for i, event := range []func(){func() {}, collect, func() { c.restart(c.T) }} {
		for name := range files {
			c.put(c.local+name, fmt.Sprint(name, i))
		}
		event()
		c.evict()
		for name, f := range files {
			if got, err := io.ReadAll(io.NewSectionReader(f, 0, 100)); string(got) != fmt.Sprint(name, i) {
				c.Errorf("event %d: %s has %q: %v", i, name, got, err)
			}
		}
		c.ok(unix.Mkdirat(int(dir.Fd()), fmt.Sprint(i), 0o755))
	}
	c.ok(os.Remove(c.local + "renamed"))
	c.put(c.local+"renamed", "another file")
	const fresh = unix.AT_EMPTY_PATH | unix.AT_STATX_FORCE_SYNC
	var st unix.Statx_t
	c.evict()
	err := unix.Statx(int(files["renamed"].Fd()), "", fresh, unix.STATX_NLINK, &st)
	if c.version == "3" {
		c.fails(err, unix.ESTALE)
	} else if err != nil || st.Nlink != 0 { // after an error the server would never get the CLOSE
		c.Errorf("the removed file has %d links: %v", st.Nlink, err)
	}
}

func nfsLocks(c nfsClient) {
	if c.version == "3" { // its locks are local to the client
		return
	}
	c.put(c.nfs+"f", "-")
	lock := func(f *os.File, command int, kind int16) error {
		return unix.FcntlFlock(f.Fd(), command, &unix.Flock_t{Type: kind})
	}
	holder, other := c.open(c.nfs+"f", os.O_RDWR), c.open(c.local+"f", os.O_RDWR)
	last := []byte("-")
	for _, next := range "abc" {
		c.ok(lock(holder, unix.F_SETLKW, unix.F_WRLCK))
		c.fails(lock(other, unix.F_SETLK, unix.F_WRLCK), unix.EAGAIN)
		got := make([]byte, 1)
		if _, err := holder.ReadAt(got, 0); !bytes.Equal(got, last) {
			c.Errorf("%s has %q, want %q: %v", holder.Name(), got, last, err)
		}
		last[0] = byte(next)
		_, err := holder.WriteAt(last, 0)
		c.ok(errors.Join(err, lock(holder, unix.F_SETLK, unix.F_UNLCK)))
		holder, other = other, holder
	}
}

// The server's threads reorder writes, which then go to the spill file.
func nfsExceedsSpillMax(c nfsClient) {
	data := noise(4 * nfsSpillMax)
	received := func() (n int) {
		_, err := fmt.Sscanf(scenario.Sh(c.T, "cat /proc/%d/io", c.c.Node(0).PID()), "rchar: %d", &n)
		c.ok(err)
		return n
	}
	sent := func(path string) int {
		before := received()
		c.put(path, data)
		return received() - before
	}
	plain, exported := sent(c.local+"plain"), sent(c.nfs+"f")
	if plain < len(data) || exported > plain*3/2 {
		c.Errorf("the node has read %d bytes through NFS, and %d through a mount", exported, plain)
	}
	c.has(c.local+"f", data)
}

// The server closes an idle file, and ignores the error. The client's fsync(2) then succeeded on an empty file.
func nfsResendsAfterRefusal(c nfsClient) {
	data := noise(4 << 20)
	commit := c.writeUncommitted(c.nfs+"f", data)
	scenario.Run(c.T, c.c, "policy", "set", c.path, "quota=1KiB")
	c.evict()
	c.has(c.local+"f", "")
	scenario.Run(c.T, c.c, "policy", "set", c.path, "quota=1GiB")
	wait.NoError(c, "the quota is raised", func() error { return os.WriteFile(c.local+"g", []byte(data), 0o644) })
	c.ok(commit())
	c.has(c.local+"f", data)
}

func nfsResendsAfterCrash(c nfsClient) {
	data := noise(4 << 20)
	c.put(c.nfs+"f", "")
	time.Sleep(2 * time.Second) // its handle is saved
	c.put(c.nfs+"closed", data)
	commit := c.writeUncommitted(c.nfs+"f", data)
	c.crash(c.T)
	c.has(c.local+"closed", data)
	c.has(c.local+"f", "")
	c.ok(commit())
	c.has(c.local+"f", data)
}

func nfsCopiesThroughFaults(c nfsClient) {
	data, source := noise(1_500_000), c.TempDir()+"/source"
	c.put(source, data)
	var copied, failed atomic.Int64
	ctx, stop := context.WithCancel(c.Context())
	var whole []string
	var copier sync.WaitGroup
	copier.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			if name := fmt.Sprint(i); exec.Command("cp", source, c.nfs+name).Run() == nil {
				whole = append(whole, name)
				copied.Add(1)
			} else {
				failed.Add(1)
			}
		}
	})
	advances := func(n *atomic.Int64) {
		for target := n.Load() + 2; n.Load() < target; { // the guest has a time limit
			time.Sleep(10 * time.Millisecond)
		}
	}
	advances(&copied)
	c.restart(c.T)
	advances(&copied)
	c.c.Node(0).Kill()
	time.Sleep(5 * time.Second)
	scenario.StartNode(c.T, c.c.Node(0))
	advances(&copied)
	if n := failed.Load(); n > 0 {
		c.Errorf("%d copies have failed instead of waiting", n)
	}
	c.crash(c.T)
	advances(&copied)
	scenario.Run(c.T, c.c, "policy", "set", c.path, fmt.Sprint("quota=", (copied.Load()+3)*int64(len(data))+1<<20))
	advances(&failed)
	stop()
	copier.Wait()
	for _, name := range whole {
		c.has(c.local+name, data)
	}
}
