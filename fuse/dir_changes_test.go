package fuse

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/model/lease"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
)

// dirChangesProgram changes directories below one path as root. Without a pause, it then uses them below another path
// as a stranger, and prints each result. "failover" prints a line, and waits for one.
const dirChangesProgram = `
import os, struct, sys
changed, used = sys.argv[1:3]
def acl(rights):
    entries = [(1, 7, -1), (2, rights, 2002), (4, 5, -1), (16, 7, -1), (32, 5, -1)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *e) for e in entries)
def use(dir, step):
    os.seteuid(2002)
    for call in (lambda: open(dir + "/name").read(), lambda: sorted(os.listdir(dir))[-1],
                 lambda: open("%s/%d" % (dir, step), "x").close(), lambda: oct(os.stat(dir).st_mode)):
        try: print(step, dir.replace(used, ""), call())
        except OSError as e: print(step, dir.replace(used, ""), e.strerror)
    os.seteuid(0)
def swap(top, a, b):
    for old, new in (a, "tmp"), (b, a), ("tmp", b): os.rename(top + "/" + old, top + "/" + new)
os.setegid(2002); os.setgroups([])
for dir in "a", "a/x", "a/y", "b", "b/x", "b/y":
    os.mkdir(changed + "/" + dir); os.chmod(changed + "/" + dir, 0o777); os.chown(changed + "/" + dir, 0, 0)
    with open("%s/%s/name" % (changed, dir), "w") as f: f.write(dir)
for step, line in enumerate(sys.argv[3:]):
    op, dir, arg = line.split()
    os.chdir(used + "/" + dir); use(".", step); use(used + "/" + dir, step + 1000)
    path = changed + "/" + dir
    if op == "chmod": os.chmod(path, int(arg, 8))
    if op == "chown": os.chown(path, int(arg), -1)
    if op == "setfacl": os.setxattr(path, "system.posix_acl_access", acl(int(arg)))
    if op == "swap-twice": swap(used, dir, arg) # the kernel keeps a timeout under the new name
    if op.startswith("swap"): swap(changed, dir, arg)
    if op == "failover":
        print("failover", flush=True); sys.stdin.readline(); os.chmod(path, int(arg, 8))
    use(".", step + 2000); use(used + "/" + dir, step + 3000); use(used + "/" + dir[0] + "/x", step + 4000)
`

// randomDirChanges returns the arguments of dirChangesProgram.
func randomDirChanges(rng *rand.Rand, n int) (steps []string) {
	pick := func(from ...string) string { return from[rng.IntN(len(from))] }
	for i := range n {
		dir, mode := pick("a", "b", "a/x", "a/y", "b/x"), pick("700", "711", "755", "777")
		step := pick("chmod "+dir+" "+mode, "chown "+dir+" "+pick("0", "2002"), "setfacl "+dir+" "+pick("0", "5", "7"),
			pick("swap ", "swap-twice ")+pick("a b", "a/x a/y", "a/x b/x"))
		if i == n/2 {
			step = "failover " + dir + " 700"
		}
		steps = append(steps, step)
	}
	return steps
}

// TestRandomDirectoryChanges: a change of a directory's mode, owner, ACL or name holds on another mount once it has
// returned, also in a working directory and after a failover. That mount's kernel went by the old state for a second.
func TestRandomDirectoryChanges(t *testing.T) {
	needs.Mount(t)
	needs.Programs(t, "python3")
	if inOwnProcess(t) {
		return
	}
	lease.PinPause = 0 // or only the first change would meet a pin
	r := newInMemory(t, memcluster.Config{Nodes: 3, Disks: 1})
	r.mountBoth()
	r.ok(os.Chmod(filepath.Dir(r.dir), 0o755))
	steps, local := randomDirChanges(seed.Rand(t, 0), 16), r.localDir()
	want := r.runDirChanges(local, local, steps, func() {})
	got := r.runDirChanges(r.dir, r.otherDir, steps, func() {
		for g := range r.world.Groups() {
			if g < eggs.Shards {
				r.world.Elect(g, (r.world.Leader(g)+1)%3)
			}
		}
	})
	for i := range want {
		if i >= len(got) || got[i] != want[i] {
			t.Fatalf("steps %q:\nwant %q\n got %q", steps, want[i], got[min(i, len(got)):min(i+1, len(got))])
		}
	}
}

// runDirChanges returns the lines that dirChangesProgram prints.
func (r *testMount) runDirChanges(changed, used string, steps []string, failover func()) (lines []string) {
	r.Helper()
	cmd := exec.Command("python3", slices.Concat([]string{"-Sc", dirChangesProgram, changed, used}, steps)...)
	cmd.Stderr = os.Stderr
	input, err := cmd.StdinPipe()
	r.ok(err)
	output, err := cmd.StdoutPipe()
	r.ok(err)
	r.ok(cmd.Start())
	for printed := bufio.NewScanner(output); printed.Scan(); {
		if lines = append(lines, printed.Text()); printed.Text() == "failover" {
			failover()
			fmt.Fprintln(input)
		}
	}
	r.ok(cmd.Wait())
	return lines
}

// TestRenameOfRenamedDirectory: the kernel keeps a directory's timeout under the name to which it renames it. That name
// was not pinned, so it still led to the directory after another mount had moved that away.
func TestRenameOfRenamedDirectory(t *testing.T) {
	needs.Mount(t)
	if inOwnProcess(t) {
		return
	}
	lease.PinPause = 0 // or only the first change would meet a pin
	r := newInMemory(t, memcluster.Config{Nodes: 3, Disks: 1})
	r.mountBoth()
	for i, c := range []struct {
		from  string
		flags uint
	}{{"tmp", 0}, {"sub/tmp", 0}, {"tmp", unix.RENAME_EXCHANGE}} {
		mine, theirs := r.other(fmt.Sprint(i)), r.path(fmt.Sprint(i))
		r.ok(os.MkdirAll(theirs+"/"+c.from, 0o755))
		if c.flags != 0 {
			r.ok(os.Mkdir(theirs+"/now", 0o755))
		}
		r.ok(unix.Renameat2(unix.AT_FDCWD, mine+"/"+c.from, unix.AT_FDCWD, mine+"/now", c.flags))
		r.ok(os.Rename(theirs+"/now", theirs+"/gone"))
		if _, err := os.Stat(mine + "/now"); !os.IsNotExist(err) {
			t.Errorf("%+v: the old name gives %v", c, err)
		}
	}
}

// TestMoveOfMovedDirectory: the kernel has a directory under the parent from which another mount has moved it, and
// can't move that name during a rename(2). The directory is in use, so the kernel can't drop the name either.
func TestMoveOfMovedDirectory(t *testing.T) {
	r := newTestMount(t)
	r.python(`
other = os.environ["O"] + "/"
for d in "new", "running", "done", "new/job": os.mkdir(d)
job = os.open("new/job", os.O_RDONLY)
for _ in range(2):
    os.rename(other + "new/job", other + "running/job")
    os.rename("running/job", "done/job")
    os.rename(other + "done/job", other + "new/job")
    os.rename("new/job", "running/job")
    os.rename("running/job", "new/job")
os.close(os.open("result", os.O_WRONLY | os.O_CREAT, dir_fd=job))
assert os.listdir("new/job") == os.listdir(other + "new/job") == ["result"]
assert os.stat("new/job").st_ino == os.fstat(job).st_ino
os.mkdir("new/job/out")
os.rename(other + "new/job", other + "running/job")
os.rename("running/job/out", "done/job") # the name of the moved directory is also that of the target`)
}
