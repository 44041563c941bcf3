package fuse

import (
	"cmp"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/wait"
)

// timestamp names a time that is later than all changes so far, and earlier than all that follow.
func timestamp() string { return wait.Instant().UTC().Format(time.RFC3339Nano) }

// Every directory has a .snapshot, which no listing shows. A name in it is a time, and is the directory as it was then.
// Any program can read it, and none can change it.
func TestSnapshotDirectories(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	r := newTestMount(t)
	r.sh("mkdir -p d/sub/deep; echo old > d/f; echo gone > d/gone; echo x > d/sub/deep/x; ln -s f d/l; " +
		"setfattr -n user.a -v b d/f; chmod 640 d/f")
	many := r.mkdirWithFiles("many", 1100)
	at := timestamp()
	r.sh("cp -a d was") // what a copy made then holds
	batching := r.connect(client.Options{WriteBehind: true})
	memcluster.Empty(t, batching, many)
	r.ok(batching.Close())
	r.sh("echo new > d/f; rm -r d/gone d/sub many; mkdir d/sub; echo other > d/sub/y; rm d/l")
	for _, c := range []struct{ says, run, want string }{
		{"a tree of then, as a copy of then", "diff -r --no-dereference d/.snapshot/$T was && echo same", "same\n"},
		{"the same by the other mount", "diff -r --no-dereference $O/d/.snapshot/$T was && echo same", "same\n"},
		{"a snapshot reached from above", "cat .snapshot/$T/d/sub/deep/x d/.snapshot/$T/sub/deep/x", "x\nx\n"},
		{"a directory that is removed now", "cd d/.snapshot/$T/sub/deep; cat x; ls ..; pwd -P | sed s,.*/,,", "x\ndeep\ndeep\n"},
		{"a large directory", "ls -U .snapshot/$T/many | sort -u | wc -l", "1100\n"},
		{"now has none of it", "ls -A d d/sub; cat d/f", "d:\nf\nsub\n\nd/sub:\ny\nnew\n"},
		{"attributes", "stat -c '%a %s %F' d/.snapshot/$T/f; readlink d/.snapshot/$T/l; " +
			"getfattr --only-values -n user.a d/.snapshot/$T/f", "640 4 regular file\nf\nb"},
		{"before there was anything", "ls -A d/.snapshot/1h .snapshot/2001-02-03 | wc -l", "3\n"},
		{"a listing suggests times", "ls d/.snapshot | tr '\\n' ' '", "10m 12h 1d 1h 3h "},
		{"find in a snapshot", "find d/.snapshot/$T -name x | sed s,.*/sub,sub,", "sub/deep/x\n"},
		{"it comes back by cp", "cp -a d/.snapshot/$T/gone d/; cat d/gone; rm d/gone", "gone\n"},
		{"rm -r takes the directory, not its past", "mkdir e; echo e > e/e; rm -r e; ls -A", "d\nwas\n"},
	} {
		if got := r.sh("T=" + at + "; " + c.run); got != c.want {
			t.Errorf("%s: %q, want %q", c.says, got, c.want)
		}
	}
	for _, script := range []string{
		"echo x > $P/f", "echo x >> $P/f", "echo x > $P/new", "rm $P/f", "mkdir $P/n", "rmdir $P/sub/deep", "mv $P/f d/back",
		"mv d/f $P/new", "chmod 600 $P/f", "touch $P/f", "ln -s a $P/a", "setfattr -n user.a -v c $P/f", "truncate -s 0 $P/f",
		"mv d/.snapshot d/s",
	} {
		out, err := r.try("P=d/.snapshot/" + at + "; " + script)
		if err == nil || !strings.Contains(out, "Read-only file system") {
			t.Errorf("%s: %v %q", script, err, out)
		}
	}
	for _, name := range []string{"nonsense", "2100-01-01", "new"} {
		_, err := os.Stat(r.path("d/.snapshot/" + name))
		r.errno(name, err, syscall.ENOENT)
	}
	if got := r.sh("cat d/f; ls d"); got != "new\nf\nsub\n" {
		t.Errorf("now is %q", got)
	}
}

// TestSnapshotOfExpiredTime: a time of which versions had expired listed the other files, so cp(1) succeeded with a
// part of the directory.
func TestSnapshotOfExpiredTime(t *testing.T) {
	r := newTestMount(t)
	r.sh("echo kept > kept; echo gone > gone")
	then := ".snapshot/" + timestamp()
	r.sh("rm gone")
	r.ok(r.m.fs.vfs.Sync())
	_, err := gc.NewCollector(gc.Config{Client: r.api}).CollectNow(t.Context(), cmp.Or(r.root, eggs.Root), "gone")
	r.ok(err)
	_, err = os.ReadDir(r.path(then))
	r.errno("the listing", err, syscall.EIO)
	refused := r.m.fs.users.refusals.Of(uint32(os.Getuid()))
	if len(refused) != 1 || !strings.Contains(refused[0].Cause, "the next time that can be listed is 2") {
		t.Errorf("the status has the refusals %+v, want one that names a time", refused)
	}
	for run, want := range map[string]string{
		"cat " + then + "/kept":       "kept\n",
		"ls " + then + ",partial":     "kept\n",
		"ls .snapshot/" + timestamp(): "kept\n",
		"ls .snapshot":                "10m\n12h\n1d\n1h\n3h\n", // the removed file is younger than these
	} {
		if got := r.sh(run); got != want {
			t.Errorf("%s: %q, want %q", run, got, want)
		}
	}
}

// The mount forgets a snapshot node when the kernel has forgotten it. Until then a name keeps its node.
func TestSnapshotNodesEnd(t *testing.T) {
	var c Config
	c.setDefaults()
	api := memcluster.New(t, memcluster.Config{}).Client()
	f := newFileSystem(c, api, api, false)
	defer f.vfs.Close()
	look := func(parent uint64, name string) uint64 {
		t.Helper()
		var out gofuse.EntryOut
		if st := f.Lookup(nil, &gofuse.InHeader{NodeId: parent}, name, &out); !st.Ok() {
			t.Fatalf("%s: %v", name, st)
		}
		return out.NodeId
	}
	moments := look(gofuse.FUSE_ROOT_ID, snapshotDirName)
	then := look(moments, "1h")
	if look(moments, "1h") != then || look(moments, "2h") == then || look(gofuse.FUSE_ROOT_ID, snapshotDirName) != moments {
		t.Fatal("a name got another node, or another name the same")
	}
	f.Forget(then, 1)
	if f.snapshots.get(then) == nil {
		t.Fatal("forgotten while the kernel knows it")
	}
	f.Forget(then, 1)
	f.Forget(gofuse.FUSE_ROOT_ID, 1)
	if f.snapshots.get(then) != nil || len(f.snapshots.byNode) != 2 || len(f.snapshots.byKey) != 2 {
		t.Fatalf("%d nodes and %d names are known, want 2", len(f.snapshots.byNode), len(f.snapshots.byKey))
	}
	if again := look(moments, "1h"); again == then {
		t.Fatal("a forgotten node is used again")
	}
}

// TestSnapshotTimesDiffer: diff(1) skips two directories with one inode number, which a directory had at all times.
func TestSnapshotTimesDiffer(t *testing.T) {
	r := newTestMount(t)
	r.sh("mkdir -p d/sub; echo old > d/sub/f")
	times := "A=d/.snapshot/" + timestamp()
	r.sh("echo new > d/sub/f")
	times += " B=d/.snapshot/" + timestamp() + "; "
	for _, run := range []string{"diff -r $A $B", "diff -r $A/sub $B/sub"} {
		if out, _ := r.try(times + run); !strings.Contains(out, "< old") {
			t.Errorf("%s: %q, want the change", run, out)
		}
	}
	r.sh(times + `python3 -ISc 'import os, sys
for d in sys.argv[1:]:
    for e in os.scandir(d): assert e.inode() == os.lstat(e.path).st_ino, e.path' $A $A/sub d/.snapshot`)
}

// TestStoredSnapshotEntry: S3 can store an entry named .snapshot. A mount listed it, but a lookup found the past instead,
// so it could not be read, and rm -rf of its directory failed with EROFS.
func TestStoredSnapshotEntry(t *testing.T) {
	for _, timeout := range []time.Duration{0, 200 * time.Millisecond} {
		r := newTestMount(t, func(c *Config) { c.DirTimeout, c.NegativeTimeout = timeout, timeout })
		top := memcluster.Mkdir(t, r.api, r.root, "top")
		store := func(name string) eggs.InodeID { return memcluster.Mkdir(t, r.api, top, name) }
		tree, moved, file := store("tree"), store("moved"), store("file")
		r.sh("ls top/tree/.snapshot/1h") // the kernel caches the name
		memcluster.Put(t, r.api, memcluster.Mkdir(t, r.api, tree, ".snapshot"), "f", 3)
		memcluster.Put(t, r.api, memcluster.Mkdir(t, r.api, moved, ".snapshot"), "f", 4)
		memcluster.Put(t, r.api, file, ".snapshot", 5)
		at := timestamp()
		r.appears("the stored directory", r.path("top/tree/.snapshot/f"))
		for _, c := range []struct{ says, run, want string }{
			{"it is listed", "ls -A top/tree top/tree/.snapshot", "top/tree:\n.snapshot\n\ntop/tree/.snapshot:\nf\n"},
			{"it is readable", "cat top/tree/.snapshot/f top/file/.snapshot | wc -c", "8\n"},
			{"the parent has the past", "wc -c < top/.snapshot/$T/tree/.snapshot/f", "3\n"},
			{"a rename uncovers the past", "cd top/moved; mv .snapshot s; wc -c < s/f; ls -A .snapshot/$T", "4\n.snapshot\n"},
			{"a removal does too", "rm top/file/.snapshot; ls -A top/file/.snapshot/$T", ".snapshot\n"},
		} {
			if got := r.sh("T=" + at + "; " + c.run); got != c.want {
				t.Errorf("%s: %q, want %q", c.says, got, c.want)
			}
		}
		r.errno("mkdir", os.Mkdir(r.path("top/file/.snapshot"), 0o755), syscall.EEXIST)
		r.errno("rmdir", syscall.Rmdir(r.path("top/file/.snapshot")), syscall.EROFS)
		r.errno("rename", syscall.Rename(r.path("top/moved/s"), r.path("top/moved/.snapshot")), syscall.EROFS)
		r.errno("exchange", unix.Renameat2(unix.AT_FDCWD, r.path("top/tree/.snapshot"), unix.AT_FDCWD,
			r.path("top/moved/s"), unix.RENAME_EXCHANGE), syscall.EROFS)
		memcluster.Put(t, r.api, store("last"), ".snapshot", 1)
		r.sh("rm -rf top")
		r.absent("top")
	}
}

// TestPastOfRemovedDirectory: a program whose working directory another mount has removed can still read its past.
func TestPastOfRemovedDirectory(t *testing.T) {
	r := newTestMount(t)
	r.sh("mkdir d; echo old > d/f; sync d")
	if got := r.sh("cd d; rm -r $O/d; cat .snapshot/" + timestamp() + "/f"); got != "old\n" {
		t.Errorf("read %q", got)
	}
}
