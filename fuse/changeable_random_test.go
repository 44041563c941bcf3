package fuse

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/internal/mount/spool"
	"eggsfs/internal/testing/fstest"
	"eggsfs/internal/testing/seed"
)

var randomNames = []string{"a", "b", "c", "d/a"}

// randomDir is a directory with open files. Two that get the same random numbers do the same.
type randomDir struct {
	dir  string
	fds  [4]int // 0: closed
	rand *rand.Rand
}

// step does one thing, and says what came of it.
func (f *randomDir) step() string {
	const most = 3 * spool.MinMemory // bytes: content lies in memory, in a stream, and in an overlay
	r := f.rand
	slot, name, to := r.IntN(len(f.fds)), randomNames[r.IntN(4)], randomNames[r.IntN(4)]
	fd, path := f.fds[slot], filepath.Join(f.dir, name)
	off, data := r.Int64N(most), fstest.Pattern(1+r.IntN(most>>r.IntN(12)), byte(r.Uint32()))
	switch op := r.IntN(16); {
	case op < 2:
		return fmt.Sprintln("rename", name, to, unix.Rename(path, filepath.Join(f.dir, to)))
	case op == 2:
		return fmt.Sprintln("unlink", name, unix.Unlink(path))
	case op == 3:
		return fmt.Sprintln("truncate", name, off, unix.Truncate(path, off))
	case op == 4:
		return fmt.Sprintln("chmod", name, unix.Chmod(path, 0o600|r.Uint32N(0o100)))
	case op == 5:
		return f.describe(f.dir)
	case fd == 0:
		flags := r.IntN(3) | unix.O_CREAT | []int{0, 0, unix.O_APPEND, unix.O_TRUNC, unix.O_EXCL}[r.IntN(5)]
		fd, err := unix.Open(path, flags|unix.O_CLOEXEC, 0o644)
		f.fds[slot] = max(fd, 0)
		return fmt.Sprintf("open %d %s %#o %v\n", slot, name, flags, err)
	case op < 8:
		f.fds[slot] = 0
		return fmt.Sprintln("close", slot, unix.Close(fd))
	case op < 11:
		n, err := unix.Write(fd, data)
		return fmt.Sprintln("write", slot, n, err)
	case op == 11:
		n, err := unix.Pwrite(fd, data, off)
		return fmt.Sprintln("pwrite", slot, off, n, err)
	case op == 12:
		return fmt.Sprintln("ftruncate", slot, off, unix.Ftruncate(fd, off))
	case op == 13:
		return fmt.Sprintln("fsync", slot, unix.Fsync(fd))
	case op == 14:
		return fmt.Sprintln("drop pages", slot, unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED))
	}
	n, err := unix.Pread(fd, data, off/2)
	return fmt.Sprintln("pread", slot, off/2, n, crc32.ChecksumIEEE(data), err)
}

// describe says what the names in dir have, and which of the descriptors are of the same inode.
func (f *randomDir) describe(dir string) (s string) {
	for _, name := range randomNames {
		var st, open unix.Stat_t
		err := unix.Stat(filepath.Join(dir, name), &st)
		data, _ := os.ReadFile(filepath.Join(dir, name))
		s += fmt.Sprintf("%s: %v %o %d %08x", name, err, st.Mode, st.Size, crc32.ChecksumIEEE(data))
		for slot, fd := range f.fds {
			if fd != 0 && unix.Fstat(fd, &open) == nil && open.Ino == st.Ino {
				s += fmt.Sprint(" =", slot)
			}
		}
		s += "; "
	}
	return s + "\n"
}

// finish closes all files, and describes them as they are in dir.
func (f *randomDir) finish(dir string) (s string) {
	for slot, fd := range f.fds {
		if fd != 0 {
			s += fmt.Sprintln("fsync and close", slot, unix.Fsync(fd), unix.Close(fd))
			f.fds[slot] = 0
		}
	}
	return s + f.describe(dir)
}

// TestRandomFiles does the same to several names and descriptors on a local disk, and on two mounts in turns. It finds
// files that are mixed up, or get a second inode.
func TestRandomFiles(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	r := newChangeable(t, func(c *Config) { c.FileMemory, c.Logger = spool.MinMemory, nil })
	local := t.TempDir()
	for seed := range seed.Runs(t, 10) {
		name := fmt.Sprint(seed)
		dirs := []string{r.path(name), r.other(name)}
		plain := &randomDir{dir: filepath.Join(local, name), rand: rand.New(rand.NewPCG(seed, 0))}
		mount := &randomDir{rand: rand.New(rand.NewPCG(seed, 0))}
		r.ok(os.MkdirAll(plain.dir+"/d", 0o755))
		r.ok(os.MkdirAll(dirs[0]+"/d", 0o755))
		var did strings.Builder
		same := func(got, want string) {
			if got != want {
				mount.finish(mount.dir)
				t.Fatalf("seed %d:\n%sthe mount: %sthe disk:  %s", seed, &did, got, want)
			}
			did.WriteString(got)
		}
		for range 3 {
			mount.dir = dirs[0]
			for range 60 {
				same(mount.step(), plain.step())
			}
			same(mount.finish(dirs[1]), plain.finish(plain.dir))
			slices.Reverse(dirs)
		}
		r.ok(os.RemoveAll(plain.dir))
	}
}
