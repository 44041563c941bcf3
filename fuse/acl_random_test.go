package fuse

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/internal/model/acl"
	"eggsfs/internal/testing/seed"
)

// user is a thread with its own file system ids and umask.
type user struct {
	id    int
	calls chan func()
}

func newUser(r *testMount, id int, groups ...int) user {
	u, started := user{id, make(chan func())}, make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		started <- cmp.Or(unix.Unshare(unix.CLONE_FS), unix.Setgroups(groups), unix.Setfsgid(id), unix.Setfsuid(id))
		for call := range u.calls {
			call()
		}
	}()
	r.Cleanup(func() { close(u.calls) })
	r.ok(<-started)
	return u
}

func (u user) do(call func() error) error {
	done := make(chan error)
	u.calls <- func() { done <- call() }
	return <-done
}

// randomACL returns a valid ACL for the users and groups of the test, which may say no more than a mode.
func randomACL(rng *rand.Rand) (l acl.ACL) {
	add := func(tag acl.Tag, id uint32) {
		l = append(l, acl.Entry{Tag: tag, Rights: rng.Uint32N(8) | rng.Uint32N(8), ID: id})
	}
	some := func(tag acl.Tag, ids ...uint32) {
		for _, id := range ids {
			if rng.IntN(3) == 0 {
				add(tag, id)
			}
		}
	}
	add(acl.Owner, 0)
	some(acl.User, 1001, 1002, 1003)
	add(acl.OwningGroup, 0)
	some(acl.Group, 2000, 3000)
	if len(l) > 2 || rng.IntN(3) == 0 {
		add(acl.Mask, 0)
	}
	add(acl.Other, 0)
	return l
}

func randomName(rng *rand.Rand) string {
	return []string{"/", "/d/", "/d/d/"}[rng.IntN(3)] + []string{"d", "f", "g", "p"}[rng.IntN(4)]
}

// aclOperation is a system call, or a few, on a name below any root.
type aclOperation struct {
	what string
	run  func(root string) error
}

// randomACLOperation keeps the type of each name: d is a directory, p a FIFO, and the others are files.
func randomACLOperation(rng *rand.Rand, name string, changeable bool) aclOperation {
	mode, umask, l := rng.Uint32N(0o1000)|rng.Uint32N(0o1000), rng.IntN(0o100), randomACL(rng)
	attr, isFile := acl.Access, strings.HasSuffix(name, "f") || strings.HasSuffix(name, "g")
	if strings.HasSuffix(name, "d") {
		attr, mode = []string{acl.Access, acl.Default}[rng.IntN(2)], mode|rng.Uint32N(2)*unix.S_ISGID
	}
	op := func(what string, run func(path string) error) aclOperation {
		return aclOperation{
			fmt.Sprintf("%s %s: mode %o, umask %o, %s %v", what, name, mode, umask, attr, l),
			func(root string) error { unix.Umask(umask); return run(root + name) },
		}
	}
	write := func(what string, flags int, beforeClose func(fd int) error) aclOperation {
		return op(what, func(path string) error {
			fd, err := unix.Open(path, unix.O_WRONLY|unix.O_CREAT|unix.O_CLOEXEC|flags, mode)
			if err != nil {
				return err
			}
			_, err = unix.Write(fd, []byte("x"))
			return cmp.Or(err, beforeClose(fd), unix.Close(fd))
		})
	}
	other, n := randomName(rng), rng.IntN(16)
	other = other[:len(other)-1] + name[len(name)-1:]
	switch nothing := func(int) error { return nil }; {
	case n < 3:
		return op("setfacl", func(path string) error { return unix.Setxattr(path, attr, l.Encode(), 0) })
	case n == 3:
		return op("remove the ACL of", func(path string) error { return unix.Removexattr(path, attr) })
	case n == 4:
		return op("chmod", func(path string) error { return unix.Chmod(path, mode) })
	case n == 5:
		uid, gid := 1001+rng.IntN(3), 2000+1000*rng.IntN(2)
		return op("chown", func(path string) error { return unix.Chown(path, uid, gid) })
	case strings.HasSuffix(name, "d") && n < 9:
		return op("rmdir", unix.Rmdir)
	case strings.HasSuffix(name, "d"):
		return op("mkdir", func(path string) error { return unix.Mkdir(path, mode) })
	case n < 8:
		return op("unlink", unix.Unlink)
	case !isFile:
		return op("mkfifo", func(path string) error { return unix.Mkfifo(path, mode) })
	case n == 8:
		return aclOperation{"mv " + name + " " + other, func(at string) error { return unix.Rename(at+name, at+other) }}
	case n == 9:
		return aclOperation{"ln " + name + " " + other, func(at string) error { return unix.Link(at+name, at+other) }}
	case n == 10:
		return write("fsetxattr", unix.O_TRUNC, func(fd int) error { return unix.Fsetxattr(fd, attr, l.Encode(), 0) })
	case n == 11:
		return write("fremovexattr", unix.O_TRUNC, func(fd int) error { return unix.Fremovexattr(fd, attr) })
	case n == 12:
		return write("fchmod", unix.O_TRUNC, func(fd int) error { return unix.Fchmod(fd, mode^0o070) })
	case n == 13 && changeable:
		return write("append to", unix.O_APPEND, nothing)
	default:
		return write("write", unix.O_TRUNC, nothing)
	}
}

// permissionsOf describes the mode, the owner and the ACLs of a path, and what a user may do with it.
func permissionsOf(path string, u user) string {
	var st unix.Stat_t
	if err := unix.Lstat(path, &st); err != nil {
		return err.Error()
	}
	out := fmt.Sprintf("%o %d:%d", st.Mode, st.Uid, st.Gid)
	for _, name := range []string{acl.Access, acl.Default} {
		value := make([]byte, 100)
		n, err := unix.Getxattr(path, name, value)
		l, _ := acl.Parse(value[:max(n, 0)])
		out += fmt.Sprint(" ", l, " ", err)
	}
	for _, right := range []uint32{unix.R_OK, unix.W_OK, unix.X_OK} {
		out += fmt.Sprint(" ", u.do(func() error { return unix.Faccessat2(unix.AT_FDCWD, path, right, unix.AT_EACCESS) }))
	}
	return out
}

// Random operations of three users and root, each on one of two mounts, have the same results as on the local file
// system.
func TestRandomACLs(t *testing.T) {
	for i, changeable := range []bool{false, true} {
		r := newACLMount(t)
		r.allowChanges(changeable)
		rng, local := seed.Rand(t, uint64(i)), r.localDir()
		r.sh("chmod 777 . " + local)
		root := newUser(r, 0)
		users := []user{newUser(r, 1001, 2000), newUser(r, 1002, 2000, 3000), newUser(r, 1003, 3000), root, root}
		mount := func() string { return []string{r.dir, r.otherDir}[rng.IntN(2)] }
		var history []string
		for range seed.Effort(600, 2000) {
			name, u, at := randomName(rng), users[rng.IntN(len(users))], mount()
			op := randomACLOperation(rng, name, changeable)
			want, got := u.do(func() error { return op.run(local) }), u.do(func() error { return op.run(at) })
			history = append(history, fmt.Sprintf("user %d on %s: %s: %v", u.id, at[len(at)-1:], op.what, want))
			fail := func(what string, got, want any) {
				t.Fatalf("changeable %v, after\n%s\n%s:\n%v, want\n%v", changeable,
					strings.Join(history[max(0, len(history)-30):], "\n"), what, got, want)
			}
			if got != want {
				fail("the result", got, want)
			}
			for _, name := range []string{name, randomName(rng)} {
				u, at := users[rng.IntN(3)], mount()
				if got, want := permissionsOf(at+name, u), permissionsOf(local+name, u); got != want {
					fail(fmt.Sprint(at+name, " for user ", u.id), got, want)
				}
			}
		}
	}
}
