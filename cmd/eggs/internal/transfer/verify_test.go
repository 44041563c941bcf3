package transfer

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"testing"

	"eggsfs"
	"eggsfs/internal/testing/needs"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// beforeVerify is a client for Options.VerifyWith that calls a function when verification begins.
type beforeVerify struct {
	client.API
	do func()
}

func (c beforeVerify) Stat(ctx context.Context, id eggs.InodeID) (client.Attr, error) {
	c.do()
	return c.API.Stat(ctx, id)
}

// TestVerify: each kind of difference is an error that names the path. Without Preserve only the content counts.
func TestVerify(t *testing.T) {
	type difference struct {
		name, says string
		isContent  bool
		damage     func(p string) error
	}
	overwrite := func(off int64) func(string) error {
		return func(p string) error {
			f, err := os.OpenFile(p, os.O_WRONLY, 0)
			if err == nil {
				_, err = f.WriteAt([]byte("!"), off)
			}
			return errors.Join(err, f.Close(), setTimes(p, 1, 1))
		}
	}
	setXattr := func(name string, value []byte) func(string) error {
		return func(p string) error { return unix.Setxattr(p, name, value, 0) }
	}
	all := []difference{
		{"missing", "it is missing", true, os.Remove},
		{"type", "it is a directory, not a regular file", true, func(p string) error {
			return errors.Join(os.Remove(p), os.Mkdir(p, 0o700))
		}},
		{"content", "content differs at offset 2", true, overwrite(2)},
		{"sparse", "content differs at offset 3000000", true, overwrite(3e6)},
		{"size", "size is 5, not 4", true, overwrite(4)},
		{"symlink", "target is b, not a", true, func(p string) error {
			return errors.Join(os.Remove(p), os.Symlink("b", p))
		}},
		{"mode", "mode is 4640, not 0640", false, func(p string) error { return unix.Chmod(p, 0o4640) }},
		{"time", "modification time is 1970-01-01T00:00:02", false, func(p string) error { return setTimes(p, 1, 2) }},
		{"xattr", "extended attribute user.a has another value", false, setXattr("user.a", nil)},
		{"more", "extended attribute user.b is not in the source", false, setXattr("user.b", nil)},
		{"less", "extended attribute user.a is missing", false, func(p string) error {
			return errors.Join(unix.Setxattr(p, "user.a", nil, 0), unix.Removexattr(p, "user.a"))
		}},
		{"acl", "ACL is not in the source", false, setXattr(accessACL, aclOf(6, 4, 4, 4, 0))},
		{"dir", "default ACL is not in the source", false, setXattr(defaultACL, aclOf(6, 4, 4, 4, 0))},
		{"count", "link count is 2, not 1", false, func(p string) error { return os.Link(p, "outside") }},
	}
	if needs.Privileged(t) {
		all = append(all,
			difference{"owner", "owner is 1, not 0", false, func(p string) error { return os.Chown(p, 1, -1) }},
			difference{"group", "group is 1, not 0", false, func(p string) error { return os.Chown(p, -1, 1) }})
	}
	for _, preserve := range []bool{false, true} {
		s := newScene(t)
		s.must(os.MkdirAll("src/dir", 0o755), os.Symlink("a", "src/symlink"))
		for _, d := range all {
			if p := "src/" + d.name; d.name != "dir" && d.name != "symlink" {
				s.must(file(p, "text", 0o640), unix.Setxattr(p, "user.a", []byte("a"), 0), setTimes(p, 1, 1))
			}
		}
		s.must(os.Truncate("src/sparse", 5<<20), setTimes("src/sparse", 1, 1), s.copy("put", "src", "/", true))
		var want []string
		for _, d := range all {
			if preserve || d.isContent {
				want = append(want, "out/"+d.name+": differs from /src/"+d.name+": ")
			}
		}
		err := s.getAndDamage(preserve, func() (err error) {
			for _, d := range all {
				err = errors.Join(err, d.damage("out/"+d.name))
			}
			return errors.Join(err, setTimes("out", 1, 1), s.setMtime("/src", 1))
		})
		s.wantErrors(err, want...)
		for _, d := range all {
			if (preserve || d.isContent) && !strings.Contains(err.Error(), d.says) {
				t.Errorf("no error says %q:\n%v", d.says, err)
			}
		}
	}
}

// setMtime is setTimes for the cluster.
func (s *scene) setMtime(path string, seconds int64) error {
	_, err := s.c.SetAttr(s.Context(), s.attr(path).ID, client.SetAttr{Mtime: new(eggs.Time(seconds*1e9 + 999_999_999))})
	return err
}

// getAndDamage copies /src to out, and calls damage between the copy and its verification.
func (s *scene) getAndDamage(preserve bool, damage func() error) error {
	get, err := NewGet(eggsfs.New(s.c), s.c, []string{"/src"}, "out", true)
	s.must(err)
	get.Options = Options{Preserve: preserve, VerifyWith: beforeVerify{s.w.Client(), sync.OnceFunc(func() {
		if err := damage(); err != nil {
			s.Error(err)
		}
	})}}
	return runCopy(s.T, get.Run)
}

// TestVerifyLinksAndDevices: names that belong to the wrong file differ, although all link counts are right.
func TestVerifyLinksAndDevices(t *testing.T) {
	s := newScene(t)
	for _, p := range []string{"src/d/x", "src/d/y"} {
		s.must(file(p, "same", 0o600), setTimes(p, 1, 1), os.Link(p, p+"2"))
	}
	want := []string{"it is not a hard link to out/d/x", "it is not a hard link to out/d/y"}
	device := func(p string, minor uint32) error {
		return errors.Join(unix.Mknod(p, unix.S_IFCHR, int(unix.Mkdev(240, minor))), setTimes(p, 1, 1))
	}
	if needs.Privileged(t) {
		s.must(device("src/d/device", 1))
		want = append(want, "out/d/device: differs from /src/d/device: device is 240:2, not 240:1")
	}
	s.must(setTimes("src/d", 1, 1), s.copy("put", "src", "/", true))
	s.wantErrors(s.getAndDamage(true, func() error {
		err := unix.Renameat2(unix.AT_FDCWD, "out/d/x2", unix.AT_FDCWD, "out/d/y2", unix.RENAME_EXCHANGE)
		if needs.Privileged(t) {
			err = errors.Join(err, os.Remove("out/d/device"), device("out/d/device", 2))
		}
		return errors.Join(err, setTimes("out/d", 1, 1))
	}), want...)
}

// TestVerifySkippedFile: a file of the cluster that only looks current is skipped by the copy, and then found.
func TestVerifySkippedFile(t *testing.T) {
	s := newScene(t)
	s.must(file("src/f", "old", 0o600), setTimes("src/f", 1, 1), s.copy("put", "src", "/", true),
		file("src/f", "odd", 0o600), setTimes("src/f", 1, 1))
	s.wantErrors(s.copy("put", "src", "/", true), "/src/f: differs from src/f: content differs at offset 1")
}
