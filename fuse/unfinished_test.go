package fuse

import (
	"os"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/fstest"
	"eggsfs/internal/testing/needs"
)

// When fsync(2) has returned, other mounts read the bytes under their name, whatever the program did to the file
// before. In a write-once directory they were only a checkpoint, which expired after the death of their mount.
func TestSyncedBytesSurvive(t *testing.T) {
	small := func(c *Config) { c.FileMemory = 1 << 20 }
	t.Run("write-once", func(t *testing.T) { newTestMount(t, small).syncsEachChange() })
	t.Run("changeable", func(t *testing.T) { newChangeable(t, small).syncsEachChange() })
}

func (r *testMount) syncsEachChange() {
	for _, size := range []int{5, 3 << 20} {
		f := r.create("f")
		want := fstest.Pattern(size, 1)
		put := func(p string, off int) {
			r.Helper()
			_, err := f.WriteAt([]byte(p), int64(off))
			r.ok(err)
			want = append(want, make([]byte, max(0, off+len(p)-len(want)))...)
			copy(want[off:], p)
			r.ok(f.Sync())
			r.reads("f", string(want))
		}
		_, err := f.Write(want)
		r.ok(err)
		put("appended", size)
		put("more", size+8)
		put("header", 0)
		put("the end", size+12)
		r.ok(f.Truncate(3))
		want = want[:3]
		put("x", 3)
		r.ok(f.Close())
		r.reads("f", string(want))
		r.ok(os.Remove(r.path("f")))
	}
}

// An fsync(2) that cannot publish a write-once file gives it up, as a close does.
func TestFailedSyncKeepsOldFile(t *testing.T) {
	r := newTestMount(t)
	r.ok(os.WriteFile(r.path("f"), []byte("old"), 0o644))
	f := r.create("f")
	r.write(f, "new")
	r.before("Close", func() error { return eggs.NoSpace })
	r.errno("fsync", f.Sync(), syscall.ENOSPC)
	r.errno("close", f.Close(), syscall.ENOSPC)
	r.reads("f", "old")
	if got := r.unfinishedSnapshots("f"); !slices.Equal(got, []string{"new"}) {
		t.Errorf("the unfinished versions are %q", got)
	}
}

// What a killed program has synced keeps its name in both kinds of directory, also after a rename.
func TestKilledWriterKeepsSyncedFile(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	for _, r := range []*testMount{newTestMount(t), newChangeable(t)} {
		r.ok(os.Mkdir(r.path("sub"), 0o755))
		for _, size := range []int{5, 3 << 20} {
			for _, steps := range [][]string{{"sync"}, {"sync", "f"}, {"f", "sync"}, {"sync", "seek", "sync", "f"}} {
				r.ok(os.WriteFile(r.path("f"), []byte("old"), 0o644))
				at, want := "sub/tmp", fstest.Pattern(size, 7)
				if !slices.Contains(steps, "f") {
					at = "f"
				}
				if slices.Contains(steps, "seek") {
					want = append([]byte("header"), want[min(size, len("header")):]...)
				}
				out, err := r.helper("half", append([]string{at, strconv.Itoa(size)}, steps...)...).CombinedOutput()
				if len(out) > 0 {
					t.Fatalf("%q: %s %v", steps, out, err)
				}
				r.reads("f", string(want))
			}
		}
	}
}

func init() { helpers["half"] = helpHalf }

// helpHalf writes so many bytes to a file, does more to it, and is killed before it has closed it.
func helpHalf(args []string) error {
	size, err := strconv.Atoi(args[1])
	if err != nil {
		return err
	}
	f, err := os.Create(args[0])
	if err == nil {
		_, err = f.Write(fstest.Pattern(size, 7))
	}
	for _, more := range args[2:] {
		switch {
		case err != nil:
		case more == "sync":
			err = f.Sync()
		case more == "seek":
			_, err = f.WriteAt([]byte("header"), 0)
		default:
			err = os.Rename(args[0], more)
		}
	}
	if err != nil {
		return err
	}
	return syscall.Kill(os.Getpid(), syscall.SIGKILL)
}

// saved returns what the cluster has of the newest file that was to get a name in the root, and has none. It recovers
// that file as a user would after a crash.
func (r *testMount) saved(name string) string {
	r.Helper()
	files, now, _, err := r.api.ListTransient(r.Context(), r.root.Shard(), 0, 1000, false)
	r.ok(err)
	newest := client.TransientFile{Deadline: now}
	for _, f := range files {
		if f.Dir == r.root && f.Name == name && !f.Expired && f.Deadline > newest.Deadline {
			newest = f
		}
	}
	if newest.ID == 0 {
		return ""
	}
	const copyName = "recovered"
	_, err = r.api.Finish(r.Context(), client.UnfinishedFile{ID: newest.ID}, r.root, copyName, true)
	r.ok(err)
	return r.content(r.version(copyName))
}

// unfinishedSnapshots returns what the unfinished versions of a name have, oldest first.
func (r *testMount) unfinishedSnapshots(name string) (all []string) {
	r.Helper()
	for _, v := range r.versions(name) {
		if v.Unfinished() {
			all = append(all, r.content(v.Target))
		}
	}
	return all
}

// What a killed program wrote without fsync(2) is never under the name, and not lost: all of it is in a snapshot,
// wherever the mount had it. The name leads to what it led to before.
func TestKilledWriterLeavesAnUnfinishedFile(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	r := newTestMount(t, func(c *Config) { c.FileMemory = 1 << 20 })
	r.ok(os.Mkdir(r.path("sub"), 0o755))
	r.ok(os.WriteFile(r.path("old"), []byte("old"), 0o644))
	const large = 3 << 20
	for _, x := range []struct {
		at, name string
		size     int
		more     []string
	}{
		{"memory", "memory", 5, nil},
		{"stream", "stream", large, nil},
		{"overlay", "overlay", large, []string{"seek"}},
		{"sub/moved", "moved", large, []string{"moved"}},
		{"sub/small", "small", 5, []string{"small"}},
		{"old", "old", 5, nil},
		{"old", "old", large, []string{"seek"}},
	} {
		want := fstest.Pattern(x.size, 7)
		if slices.Contains(x.more, "seek") {
			copy(want, "header")
		}
		before := len(r.unfinishedSnapshots(x.name))
		out, err := r.helper("half", append([]string{x.at, strconv.Itoa(x.size)}, x.more...)...).CombinedOutput()
		if len(out) > 0 {
			t.Fatalf("%s: %s %v", x.at, out, err)
		}
		r.eventually(x.at+" is a snapshot", func() bool { return len(r.unfinishedSnapshots(x.name)) > before })
		if got := r.unfinishedSnapshots(x.name); len(got) != before+1 || got[before] != string(want) {
			t.Errorf("%s: there are %d snapshots, the last one of %d bytes that begin with %q", x.at,
				len(got), len(got[before]), clip(got[before]))
		}
		if x.name != "old" {
			r.absent(x.name)
		}
		r.reads("old", "old")
	}
	r.hook.Fail("Archive", "f", eggs.Quota)
	_ = r.helper("half", "f", "5").Run()
	r.eventually("it is kept", func() bool { return r.saved("f") == string(fstest.Pattern(5, 7)) })
	r.absent("f")
}

// A mount that ends while a program writes keeps what it has written as a snapshot, too.
func TestEndedMountLeavesUnfinishedFiles(t *testing.T) {
	r := newTestMount(t)
	f := r.create("f")
	defer f.Close()
	r.write(f, "half")
	r.ok(r.m.Unmount())
	f.Close()
	r.eventually("it is a snapshot", func() bool { return len(r.unfinishedSnapshots("f")) == 1 })
}

// A large file that moves to another directory while it is written, and is synced there, is whole. It was once
// published without the bytes that had been sent before the move.
func TestSyncAfterMove(t *testing.T) {
	r := newTestMount(t, func(c *Config) { c.FileMemory = 1 << 20 })
	r.ok(os.Mkdir(r.path("sub"), 0o755))
	f := r.create("sub/f")
	want := fstest.Pattern(3<<20, 1)
	_, err := f.Write(want)
	r.ok(err)
	r.ok(os.Rename(r.path("sub/f"), r.path("f")))
	r.ok(f.Sync())
	r.ok(f.Close())
	r.reads("f", string(want))
}

// A program that cannot rewrite an archive, and finds that out only by its first write, leaves it as it was.
func TestRefusedUpdateLeavesTheFile(t *testing.T) {
	r := newTestMount(t)
	needs.Programs(t, "python3")
	r.sh(`python3 -Sc "import zipfile
with zipfile.ZipFile('q.zip', 'w') as z: z.writestr('a', 'b')"`)
	r.finished()
	r.sh(`python3 -S - <<'E'
import zipfile
old = open('q.zip', 'rb').read()
try:
    z = zipfile.ZipFile('q.zip', 'a')
    z.writestr('c', 'd')
    z.close()
    raise SystemExit('it was changed')
except OSError as e:
    assert e.errno == 30, e
try: z.close()
except OSError: pass
assert open('q.zip', 'rb').read() == old
E`)
}
