package transfer

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// This file builds and compares local trees by their paths, without the code under test.

// scene is a cluster and a local directory.
type scene struct {
	*testing.T
	w        *memcluster.World
	c        *client.Client
	dir      string
	preserve bool
	delete   bool
	progress Progress
}

func newScene(t *testing.T) *scene {
	w := memcluster.New(t, memcluster.Config{})
	s := &scene{T: t, w: w, c: w.Client(), dir: t.TempDir(), preserve: true, progress: noProgress{}}
	if err := unix.Setxattr(s.dir, "user.a", nil, 0); err != nil {
		t.Skip("the temporary directory has no extended attributes:", err)
	}
	t.Cleanup(func() {
		_ = filepath.WalkDir(s.dir, func(p string, e fs.DirEntry, err error) error {
			if err == nil && e.IsDir() {
				_ = os.Chmod(p, 0o700) // the removal reports what fails
			}
			return nil
		})
	})
	t.Chdir(s.dir)
	return s
}

func (s *scene) must(errs ...error) {
	s.Helper()
	require.NoError(s.T, errors.Join(errs...))
}

// copy runs put, get or cp recursively, and returns the errors.
func (s *scene) copy(command, from, to string, verify bool) error {
	o := Options{Preserve: s.preserve, Delete: s.delete}
	if verify {
		o.VerifyWith = s.w.Client()
	}
	var run func(context.Context, Reporter) []error
	switch command {
	case "put":
		put, err := NewPut(s.Context(), s.c, []string{from}, to, false)
		s.must(err)
		put.Options, run = o, put.Run
	case "get":
		get, err := NewGet(eggsfs.New(s.c), s.c, []string{from}, to, true)
		s.must(err)
		get.Options, run = o, get.Run
	default:
		clone := NewClone(s.c, []string{from}, to, true, false)
		clone.Options, run = o, clone.Run
	}
	return runCopy(s.T, func(ctx context.Context, r Reporter) []error {
		r.Progress, r.Surplus = s.progress, func(string) {}
		return run(ctx, r)
	})
}

// wantErrors checks that err has one line for each of the texts, and no others.
func (s *scene) wantErrors(err error, texts ...string) {
	s.Helper()
	lines := strings.Split(fmt.Sprint(err), "\n")
	for _, text := range texts {
		if !slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, text) }) {
			s.Errorf("no error says %q:\n%v", text, err)
		}
	}
	if len(lines) != len(texts) {
		s.Errorf("want %d errors:\n%v", len(texts), err)
	}
}

func (s *scene) attr(path string) client.Attr {
	s.Helper()
	a, err := s.c.Walk(s.Context(), path)
	s.must(err)
	return a
}

// file creates a file and its directories.
func file(path, text string, mode uint32) error {
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o600),
		unix.Chmod(path, mode))
}

func setTimes(path string, atime, mtime int64) error {
	times := []unix.Timespec{{Sec: atime, Nsec: 1}, {Sec: mtime, Nsec: 999_999_999}}
	return unix.UtimesNanoAt(unix.AT_FDCWD, path, times, unix.AT_SYMLINK_NOFOLLOW)
}

// aclOf encodes an ACL from the permissions of the owner, of user 7, of the group, of the mask and of the others.
func aclOf(permissions ...uint16) []byte {
	b := binary.LittleEndian.AppendUint32(nil, 2)
	for i, tag := range []uint16{0x01, 0x02, 0x04, 0x10, 0x20} {
		id := ^uint32(0)
		if tag == 0x02 {
			id = 7
		}
		b = binary.LittleEndian.AppendUint16(binary.LittleEndian.AppendUint16(b, tag), permissions[i])
		b = binary.LittleEndian.AppendUint32(b, id)
	}
	return b
}

// richTree creates all kinds of files and attributes in src. Owners and devices need root.
func (s *scene) richTree() {
	s.must(file("src/a/file", "text", 0o640), file("src/\xff\n/\xfe", "", 0o600), file("src/ro/ro", "ro", 0o600),
		file("src/setid", "#!", 0o700), file("src/acl/own", "acl", 0o600), file("src/acl/none", "none", 0o660),
		file("src/a/"+strings.Repeat("x", 255), strings.Repeat("large", 1<<16), 0o644), os.Mkdir("src/acl/dir", 0o750),
		os.Symlink("/nowhere", "src/symlink"), os.Symlink("a", "src/dirlink"), unix.Mkfifo("src/fifo", 0o640),
		unix.Mknod("src/socket", unix.S_IFSOCK|0o755, 0), os.Mkdir("src/sticky", 0o755))
	sparse, err := os.Create("src/sparse")
	s.must(err)
	for _, off := range []int64{8 << 10, 64 << 10, 5 << 20} {
		_, err = sparse.WriteAt([]byte("data"), off)
		s.must(err)
	}
	s.must(sparse.Truncate(10<<20), sparse.Close())
	for name, links := range map[string][]string{
		"a/file": {"a/second", "ro/third", "acl/dir/fourth"}, "symlink": {"a/symlink"}, "fifo": {"a/fifo"},
		"ro/ro": {"sticky/ro"},
	} {
		for _, link := range links {
			s.must(os.Link("src/"+name, "src/"+link))
		}
	}
	if needs.Privileged(s) {
		s.must(unix.Mknod("src/char", unix.S_IFCHR|0o600, int(unix.Mkdev(4095, 70000))),
			unix.Mknod("src/block", unix.S_IFBLK|0o660, int(unix.Mkdev(240, 1))))
		for i, name := range []string{".", "a/file", "setid", "symlink", "fifo", "char", "ro", "acl/own"} {
			s.must(os.Lchown("src/"+name, 1000+i, 2000+i))
		}
	}
	for _, x := range []struct {
		path, name string
		value      []byte
	}{
		{"src", "user.root", []byte("r")},
		{"src/a/file", "user.\xff", []byte{0, 1}},
		{"src/a/file", "user.empty", nil},
		{"src/ro", "user.long", make([]byte, 3000)},
		{"src/ro/ro", "user.a", []byte("a")},
		{"src/ro/ro", accessACL, aclOf(4, 4, 0, 4, 0)},
		{"src/acl", defaultACL, aclOf(7, 7, 5, 7, 0)},
		{"src/acl", accessACL, aclOf(7, 5, 0, 5, 1)},
		{"src/acl/own", accessACL, aclOf(6, 6, 4, 6, 0)},
		{"src/fifo", accessACL, aclOf(6, 2, 0, 2, 0)},
	} {
		s.must(unix.Setxattr(x.path, x.name, x.value, 0))
	}
	s.must(unix.Chmod("src/setid", 0o6755), unix.Chmod("src/sticky", 0o3777), unix.Chmod("src/ro", 0o555))
	n := int64(0)
	s.must(filepath.WalkDir("src", func(p string, _ fs.DirEntry, err error) error {
		n++
		return errors.Join(err, setTimes(p, 5e8+n, 1e9+n))
	}), setTimes("src/setid", 5e8, -1e9))
}

// snapshot describes all that Options.Preserve keeps of a tree, by relative path. Reading may change access times, so
// it leaves them out.
func (s *scene) snapshot(root string) map[string]string {
	all, firstNames := map[string]string{}, map[uint64]string{}
	s.must(filepath.WalkDir(root, func(p string, e fs.DirEntry, err error) error {
		var st syscall.Stat_t
		s.must(err, syscall.Lstat(p, &st))
		rel := strings.TrimPrefix(p, root)
		if _, seen := firstNames[st.Ino]; !seen {
			firstNames[st.Ino] = rel
		}
		target, _ := os.Readlink(p)
		text := fmt.Sprintf("%o %d:%d links %d %q device %x %v %q", st.Mode, st.Uid, st.Gid, st.Nlink,
			firstNames[st.Ino], st.Rdev, st.Mtim, target)
		buf := make([]byte, 8<<10)
		n, err := unix.Llistxattr(p, buf)
		s.must(err)
		for _, name := range slices.Sorted(strings.SplitSeq(string(buf[:n]), "\x00")) {
			if name != "" {
				n, err := unix.Lgetxattr(p, name, buf)
				s.must(err)
				text += fmt.Sprintf(" %q=%x", name, sha256.Sum256(buf[:n]))
			}
		}
		if e.Type().IsRegular() {
			text += s.describeContent(p)
		}
		all[rel] = text
		return nil
	}))
	return all
}

// describeContent returns a file's checksum, and where its data and its holes begin.
func (s *scene) describeContent(path string) (text string) {
	f, err := os.Open(path)
	s.must(err)
	defer f.Close()
	for off, err := f.Seek(0, unix.SEEK_DATA); err == nil; off, err = f.Seek(off, unix.SEEK_DATA) {
		text += fmt.Sprint(" data ", off)
		off, err = f.Seek(off, unix.SEEK_HOLE)
		s.must(err)
		text += fmt.Sprint(" hole ", off)
	}
	data, err := os.ReadFile(path)
	s.must(err)
	return fmt.Sprintf("%s %x", text, sha256.Sum256(data))
}

func (s *scene) wantTree(root string, want map[string]string) {
	s.Helper()
	if diff := cmp.Diff(want, s.snapshot(root)); diff != "" {
		s.Fatalf("%s differs (-want +got):\n%s", root, diff)
	}
}
