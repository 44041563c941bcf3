package fuse

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// newACLMount mounts twice for all users. A change of a directory is visible on the other mount at once.
func newACLMount(t *testing.T, change ...func(*Config)) *testMount {
	t.Helper()
	r := newTestMount(t, append(change, func(c *Config) { c.DirTimeout = -1 })...)
	r.ok(os.Chmod(filepath.Dir(r.dir), 0o755))
	return r
}

// localDir returns a directory of the local file system that is like the root of a mount.
func (r *testMount) localDir() string {
	r.Helper()
	// TMPDIR may be a tmpfs. Unlike ext4 and XFS, that clears the set-group-id bit when an ACL is removed.
	dir, err := os.MkdirTemp("/var/tmp", "eggs-acl-")
	r.ok(err)
	r.Cleanup(func() { os.RemoveAll(dir) })
	if err := unix.Removexattr(dir, acl.Default); err != nil && err != unix.ENODATA {
		r.Fatalf("the temporary directory has no ACLs: %v", err)
	}
	r.ok(os.Chmod(dir, 0o755))
	return dir
}

// aclFunctions begins a script. Ann and Bob are in the group 2000, and Bob and Cat in 3000.
const aclFunctions = `
umask 022
as() { setpriv --reuid=$1 --regid=$1 --groups=$2 bash -c "$3" 2>&1 && echo ok || echo "status $?"; }
ann() { as 1001 2000 "$1"; }
bob() { as 1002 2000,3000 "$1"; }
cat3() { as 1003 3000 "$1"; }
`

// aclScript changes files in $A, and checks them in $B.
const aclScript = aclFunctions + `
show() { (cd $B; stat -c '%n %a %u %g' "$@"; getfacl -n "$@"); }
rights() {
	local check='for f in '"$*"'; do for r in r w x; do env test -$r $f && echo -n $r; done; echo " $f"; done'
	(cd $B; ann "$check"; bob "$check"; cat3 "$check")
}
cd $A; mkdir top; chown 1001:2000 top; cd top; A=$A/top B=$B/top
ann 'echo one > f; chgrp 2000 f; setfacl -m u:1003:rw,g::r,o::- f'; show f; rights f
(cd $B; cat3 'echo two > f; cat f'; bob 'echo no > f'; cat3 'setfacl -b f'); show f
ann 'chmod g-w f'; show f; rights f
ann 'setfacl -m u:1002:-,g:3000:rwx,m::rx f'; show f; rights f
ann 'ln f link; setfacl -x u:1002 link; mv f moved'; show link moved; rights link moved
ann 'mkdir d; setfacl -m g:3000:rwx d; setfacl -d -m g:3000:rwx,u:1002:r,o::- d; chmod g+s d'; show d
(cd $B/d; cat3 'umask 077; echo x > new; mkdir sub; mkfifo fifo; ln -s new sym; touch sub/deep; install -m 500 new exe')
show d/{new,sub,fifo,sub/deep,exe}; rights d/{new,sub,fifo,exe}
cat3 'cd d; setfacl -b new; echo y > new; exec 3> open; setfacl -m u:1001:r open; chmod 750 open; echo z >&3'
show d/{new,open}
mknod device c 1 3; setfacl -m u:1002:rw device; show device
cp -a d copy; cp -a moved d/new d/sub/; cp link d/plain; rsync -aA d/ synced/; rsync -aA link copy/new
show {copy,synced}/{,new,sub,fifo,open} d/{plain,sub/moved,sub/new}
ann 'setfacl -k d; umask 027; touch d/masked; mkdir d/dir; setfacl -d --set u::rwx,g::rwx,o::- d; touch d/minimal'
show d d/{masked,dir,minimal}
ann 'setfacl -b link'; show moved; rights moved
touch in out; chown 1001:2000 in; chown 1001:3000 out; chmod 2755 in out
ann 'setfacl -m u:1003:r in out'; show in out
chmod 2755 out; setfacl -b out; ann 'setfacl --set u::rwx,g::rx,o::- out'; show out
ann 'setfacl -d -m u:1003:r in'
cd $B; ls -l | cut -c1-11 | tail -n +2
`

// Programs and users see the same as on the local file system, though they alternate between two mounts.
func TestACLScript(t *testing.T) {
	needs.Programs(t, "setfacl")
	needs.Programs(t, "rsync")
	r := newACLMount(t)
	run := func(a, b string) []string {
		out, _ := r.try(fmt.Sprintf("A=%s B=%s\n%s", a, b, aclScript))
		return strings.Split(out, "\n")
	}
	local := r.localDir()
	want := run(local, local)
	if !slices.Contains(want, "group:3000:rwx\t#effective:r-x") {
		t.Fatalf("the script has failed:\n%s", strings.Join(want, "\n"))
	}
	for _, changeable := range []bool{false, true} {
		r.allowChanges(changeable)
		got := run(r.dir, r.otherDir)
		for i := range max(len(got), len(want)) {
			if i == len(got) || i == len(want) || got[i] != want[i] {
				t.Fatalf("changeable %v: line %d of the output is the first to differ:\n%q\nwant\n%q", changeable, i+1,
					got[max(0, i-12):min(i+3, len(got))], want[max(0, i-12):min(i+3, len(want))])
			}
		}
		r.sh(fmt.Sprint("mv top done-", changeable))
	}
}

// namedUsers returns an access ACL that lets n users read, beginning with Ann.
func namedUsers(n int) []byte {
	l := acl.ACL{{Tag: acl.Owner, Rights: 6}}
	for i := range n {
		l = append(l, acl.Entry{Tag: acl.User, Rights: 4, ID: uint32(1001 + i)})
	}
	return append(l, acl.ACL{{Tag: acl.OwningGroup}, {Tag: acl.Mask, Rights: 4}, {Tag: acl.Other}}...).Encode()
}

// A bad ACL is refused at once, also for an open file. The largest one can be inherited.
func TestACLLimits(t *testing.T) {
	r := newACLMount(t)
	r.sh("mkdir d; touch f")
	defer r.create("open").Close()
	largest := namedUsers(acl.MaxEntries - 4)
	for _, name := range []string{"d", "f", "open"} {
		set := func(value []byte) error { return unix.Setxattr(r.path(name), acl.Access, value, 0) }
		r.errno("malformed", set(namedUsers(1)[:20]), syscall.EINVAL)
		r.errno("too many entries", set(namedUsers(acl.MaxEntries-3)), syscall.ENOSPC)
		r.ok(unix.Setxattr(r.path(name), "user.a", make([]byte, 3000), 0))
		r.errno("no space", set(largest), syscall.ENOSPC)
		r.ok(unix.Removexattr(r.path(name), "user.a"))
		r.ok(set(largest))
	}
	r.ok(unix.Setxattr(r.path("d"), acl.Default, largest, 0))
	r.ok(os.Mkdir(r.other("d/sub"), 0o777))
	if n, err := unix.Getxattr(r.path("d/sub"), acl.Access, nil); n != len(largest) {
		t.Errorf("inherited %d bytes, %v", n, err)
	}
}

// The kernel keeps the ACL that it has cached of an inode when it finds that under a new name.
func TestACLAfterRenameElsewhere(t *testing.T) {
	r := newACLMount(t)
	got := r.sh(aclFunctions + `
		echo secret > f; chmod 640 f; exec 3< f; (cd $O; setfacl -m u:1001:r f)
		ann 'cat f'; (cd $O; setfacl -b f; chmod 640 f; mv f g); ann 'cat g 2>/dev/null'
		(cd $O; setfacl -m u:1001:r g; mv g h); ann 'cat h'`)
	if want := "secret\nok\nstatus 1\nsecret\nok\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A lookup of a file with an ACL must update its owner, which the kernel checks for chmod(2) without asking again.
func TestACLAfterChownElsewhere(t *testing.T) {
	r := newACLMount(t)
	if got := r.sh(aclFunctions + `
		touch f; setfacl -m u:1002:r f; getfacl f > /dev/null; chown 1001 $O/f
		ann 'setfattr -x system.posix_acl_access f'`); got != "ok\n" {
		t.Error(got)
	}
}

// A version that is being written takes over the ACL that another mount sets meanwhile.
func TestACLOfOpenFileChangesElsewhere(t *testing.T) {
	r := newACLMount(t)
	for _, changeable := range []bool{false, true} {
		r.allowChanges(changeable)
		got := r.sh(`rm -f f; echo 1 > f; setfacl -m u:1001:rw,u:1002:rw f
			exec 3> f; echo 2 >&3; setfacl -x u:1001 $O/f; chmod 660 $O/f; exec 3>&-; cat $O/f; getfacl -cnp $O/f`)
		if want := "2\nuser::rw-\nuser:1002:rw-\ngroup::r--\nmask::rw-\nother::---\n\n"; got != want {
			t.Errorf("changeable %v: got %q, want %q", changeable, got, want)
		}
	}
}

// Snapshots and undeleted files keep their ACL, and inherit none.
func TestACLOfDeletedFile(t *testing.T) {
	r := newACLMount(t)
	r.ok(r.api.SetPolicy(r.Context(), r.root, memcluster.Policy(time.Hour, 0), 0))
	want := r.sh("echo secret > f; setfacl -m u:1001:r,o::- f; getfacl -cn f")
	r.sh("rm f; setfacl -d -m u:1002:r .")
	v := r.versions("f")[0]
	then := ".snapshot/" + (v.To - 1).Std().UTC().Format(time.RFC3339Nano) + "/f"
	r.ok(r.api.Undelete(r.Context(), r.root, v, "f", false))
	for _, name := range []string{then, "f"} {
		got := r.sh(aclFunctions + fmt.Sprintf("getfacl -cn %s; ann 'cat %[1]s'; bob 'test -r %[1]s'", name))
		if got != want+"secret\nok\nstatus 1\n" {
			t.Errorf("%s: %q", name, got)
		}
	}
}

// A mount without ACLs never gives the owning group the rights of the mask, and keeps the ACLs that it hides.
func TestNoACL(t *testing.T) {
	r := newACLMount(t)
	_, dir := r.mount(func(c *Config) { c.NoACL = true })
	want := r.sh("echo 1 > f; chgrp 2000 f; setfacl -m u:1003:rw,g::r,o::- f; getfacl -cn f")
	r.errno("setfacl", unix.Setxattr(dir+"/f", acl.Access, namedUsers(1), 0), syscall.ENOTSUP)
	got := r.sh(aclFunctions + "cd " + dir + `
		stat -c %a f; getfattr -m - f; bob 'test -w f'; echo 3 > f; getfacl -cnp $O/f`)
	if got != "640\nstatus 1\n"+want {
		t.Errorf("got %q", got)
	}
}

// Without ACLs, the kernel's questions about them need no request to the cluster, and cp -p commits no more than a
// chmod would.
func TestRequestsWithoutACLs(t *testing.T) {
	r := newInMemory(t, memcluster.Config{Nodes: 1, Disks: 1})
	r.mountBoth()
	r.sh("mkdir d; echo 1 > f")
	r.finished()
	r.hook.Set(func(c memcluster.Call) error {
		if c.Op == "SetXattr" || c.Op == "RemoveXattr" || c.Op == "Stat" && !c.Inode.IsDir() {
			return eggs.IO
		}
		return nil
	})
	for _, name := range []string{"d", "f"} {
		_, err := unix.Getxattr(r.other(name), acl.Access, nil)
		r.errno(name, err, syscall.ENODATA)
	}
	commits := r.world.Count(wire.MethodShard)
	r.ok(unix.Removexattr(r.path("d"), acl.Default))
	if n := r.world.Count(wire.MethodShard) - commits; n > 0 {
		t.Errorf("%d commits to remove an absent ACL", n)
	}
	minimal := acl.ACL{{Tag: acl.Owner, Rights: 7}, {Tag: acl.OwningGroup, Rights: 1}, {Tag: acl.Other}}
	r.ok(unix.Setxattr(r.path("d"), acl.Access, minimal.Encode(), 0))
	if got := r.sh("stat -c %a d"); got != "710\n" {
		t.Errorf("the mode is %s", got)
	}
}
