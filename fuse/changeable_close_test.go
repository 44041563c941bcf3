package fuse

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/mount/spool"
	"eggsfs/internal/mount/vfs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
)

// TestCloseBesideLogger: close(2) publishes a line though another program keeps the log open. The line was on this
// mount only until that program closed the log, which may take days, and was lost when the mount was killed before.
func TestCloseBesideLogger(t *testing.T) {
	r := newChangeable(t)
	logger := r.open("log", os.O_CREATE|os.O_APPEND|os.O_WRONLY)
	for _, wrote := range []string{"", "logger\n"} { // before the first line no writer can be found
		r.write(logger, wrote)
		r.sh(`echo line >> log; cmp log "$O/log"`)
	}
	r.reads("log", "line\nlogger\nline\n")
}

// TestOpenLog: what a program appends to a log that it keeps open for days is published, too. A file without
// O_APPEND waits until it has been open for some seconds.
func TestOpenLog(t *testing.T) {
	r := newChangeable(t)
	for name, flags := range map[string]int{"log": os.O_APPEND, "other": 0} {
		f, err := os.OpenFile(r.path(name), os.O_CREATE|os.O_WRONLY|flags, 0o644)
		r.ok(err)
		defer f.Close()
		r.write(f, "line\n")
	}
	slow := r.create("slow") // a copy whose first bytes are on their way
	defer slow.Close()
	r.m.fs.vfs.Poll()
	r.absent("slow")
	r.reads("log", "line\n")
	r.absent("other")
}

// TestLongLines: lines that programs append on two mounts at once are whole, also where they cross a page. The kernel
// sends such a line in two pieces when it does not have the page. Another program's close published the first piece
// alone, and the other mount's line came between the two.
func TestLongLines(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	r := newChangeable(t, func(c *Config) { c.test.pollInterval = 10 * time.Millisecond })
	r.sh(`n=60; for m in "$D" "$O"; do for p in 1 2 3; do
		( for i in $(seq $n); do printf '%0700d\n' $p >> "$m/log" || exit 1; done ) & done; done
		for j in $(jobs -p); do wait $j; done
		test $(grep -cE '^0{699}[123]$' log) = $((6 * n)); cmp log "$O/log"`)
}

// TestRandomAppends: each record is whole and there once, while jobs on two mounts append them. A job's children share
// its descriptor, or open their own. Some records cross a page boundary, and many end at one. A child's exit published
// the first part of a sibling's record, and so did an unlock in the directory. A copy on one mount has all records that
// the other has accepted; it lacked the unpublished ones.
func TestRandomAppends(t *testing.T) {
	needs.Time(t)
	if inOwnProcess(t) {
		return
	}
	r := newChangeable(t, func(c *Config) { c.test.pollInterval = 50 * time.Millisecond })
	rng := seed.Rand(t, 0)
	const records = 5
	children := seed.Effort(40, 100)
	for round, unit := range []int{1, 512, 1} {
		name, script := fmt.Sprint("log", round), ""
		want := map[string]int{}
		r.sh(": > " + name)
		for job := range 4 {
			sizes := ""
			for child := range children {
				size := (512 + rng.IntN(3000)) / unit * unit
				sizes += fmt.Sprint(" ", job*children+child+1, " ", size-1)
				want[fmt.Sprintf("%0*d\n", size-1, job*children+child+1)] = records
			}
			log, own := fmt.Sprintf(`"$%s/%s"`, []string{"D", "O"}[job%2], name), ""
			if job == 0 && rng.IntN(2) == 0 {
				own = ">> " + log
			}
			child := fmt.Sprintf(`for i in %s; do printf "%%0$1d\n" $0; done %s`, strings.Repeat("x ", records), own)
			script += fmt.Sprintf("echo %s | xargs -n2 -P4 sh -c '%s' >> %s &\n", sizes, child, log)
		}
		ctx, stop := context.WithCancel(t.Context())
		var beside errgroup.Group
		for i, path := range []func(string) string{r.path, r.other} {
			sizes := seed.Rand(t, uint64(1+2*round+i))
			copied := []func(string) string{r.other, r.path}[i](name)
			beside.Go(func() error { return appendAndCopy(ctx, sizes, path(name), copied, fmt.Sprint("logger", i)) })
			beside.Go(func() error { return lockAndUnlock(ctx, path(name)) })
		}
		r.sh(script + "wait")
		stop()
		r.ok(beside.Wait())
		text, err := os.ReadFile(r.other(name))
		r.ok(err)
		got := map[string]int{}
		for line := range strings.Lines(string(text)) {
			got[line]++
		}
		for line, n := range want {
			if got[line] != n {
				t.Fatalf("%s has %d of the %d records of child %s", name, got[line], n, strings.TrimLeft(line, "0"))
			}
		}
	}
}

// appendAndCopy keeps a log open. After each line it reads the log through another mount, and expects that line.
func appendAndCopy(ctx context.Context, sizes *rand.Rand, log, copied, who string) error {
	f, err := os.OpenFile(log, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	for i := 0; ctx.Err() == nil; i++ {
		line := fmt.Sprintf("%s %0*d\n", who, 512+sizes.IntN(3000), i)
		if _, err := f.WriteString(line); err != nil {
			return err
		}
		if text, err := os.ReadFile(copied); err != nil || !bytes.Contains(text, []byte(line)) {
			return fmt.Errorf("a copy of %d bytes lacks line %d of %s: %v", len(text), i, who, err)
		}
	}
	return nil
}

// lockAndUnlock locks a file again and again. Each unlock publishes it.
func lockAndUnlock(ctx context.Context, name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	for ctx.Err() == nil && err == nil {
		err = errors.Join(unix.Flock(int(f.Fd()), unix.LOCK_EX), unix.Flock(int(f.Fd()), unix.LOCK_UN))
		time.Sleep(10 * time.Millisecond) // it paces the workload
	}
	return err
}

// TestReadsWhatStatSays: a program that asks for a file's size finds so many bytes, while another mount appends without
// a pause. The kernel ignores an answer about the size when its pages were dropped meanwhile, so each answer that came
// with a newer version was lost, and the file ended where it had ended long before.
func TestReadsWhatStatSays(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	r := newChangeable(t)
	r.sh(`echo line > log`)
	f, err := os.Open(r.other("log"))
	r.ok(err)
	defer f.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.sh(`for i in $(seq 500); do echo line >> log; done`)
	}()
	for over := false; !over; {
		select {
		case <-done:
			over = true
		default:
		}
		st, err := f.Stat()
		r.ok(err)
		b, err := io.ReadAll(io.NewSectionReader(f, 0, 1<<20))
		r.ok(err)
		if int64(len(b)) < st.Size() {
			t.Errorf("the file has %d bytes, and %d can be read", st.Size(), len(b))
			break
		}
	}
	<-done
}

// TestUnknownAppend: a line is there once when the answer to its close(2) was lost. The end of the handle publishes
// again, and put the line after the version that had it already.
func TestUnknownAppend(t *testing.T) {
	r := newChangeable(t)
	r.sh(`echo one > log`)
	lost := false
	r.hook.Set(func(c memcluster.Call) error {
		if c.Op != "Closed" || lost {
			return nil
		}
		lost = true
		return eggs.E("Close", eggs.Indeterminate, "the answer was lost")
	})
	f := r.open("log", os.O_APPEND|os.O_WRONLY)
	r.write(f, "two\n")
	r.errno("close", f.Close(), syscall.EIO)
	r.sh(`echo three >> log`)
	r.reads("log", "one\ntwo\nthree\n")
}

// failingSync is a client that has lost a change which it had answered.
type failingSync struct{ *memcluster.Hooked }

func (failingSync) Sync(context.Context) error { return eggs.IO }

// TestSyncFails: fsync(2) reports what write-behind has lost, also with --debug. The line that it has published is
// there once.
func TestSyncFails(t *testing.T) {
	r := newChangeable(t)
	r.failingMount(Config{Client: failingSync{r.newClient()}, Debug: true})
	f := r.open("log", toAppend)
	r.write(f, "line\n")
	for range 2 {
		r.errno("fsync", f.Sync(), syscall.EIO)
	}
	r.reads("log", "line\n")
}

// TestRenameAfterIndeterminateCommit: a new file is renamed in the cluster, too, when an fsync(2) that failed has
// published it.
func TestRenameAfterIndeterminateCommit(t *testing.T) {
	r := newChangeable(t)
	f := r.open("tmp", os.O_CREATE|os.O_WRONLY)
	r.write(f, "new")
	r.before("Closed", func() error { return eggs.Indeterminate })
	r.errno("fsync", f.Sync(), syscall.EIO)
	r.ok(os.Rename(r.path("tmp"), r.path("f")))
	r.ok(f.Close())
	r.reads("f", "new")
	r.absent("tmp")
}

// TestLostChangeStaysLost: a writer whose change is lost can't go on in the old version, whoever closes the file.
func TestLostChangeStaysLost(t *testing.T) {
	r := newChangeable(t, func(c *Config) { c.FileMemory = spool.MinMemory })
	r.ok(r.succeed("f", "old"))
	f := r.open("f", os.O_WRONLY|os.O_TRUNC)
	r.write(f, string(make([]byte, 2*spool.MinMemory)))
	r.before("Close", func() error { return eggs.NoSpace })
	r.errno("fsync", f.Sync(), syscall.ENOSPC)
	r.sh(`true`) // a child closes the descriptor
	reader, err := r.m.fs.vfs.Open(r.Context(), vfs.Caller{}, r.version("f"), unix.O_RDONLY)
	r.ok(err)
	reader.Release() // close(2) would not wait for this
	_, err = f.WriteString("tail")
	r.errno("write", err, syscall.ENOSPC)
	f.Close()
	r.reads("f", "old")
}

// afterRename is a client that has something happen between a rename and its answer.
type afterRename struct {
	*memcluster.Hooked
	do func()
}

func (c afterRename) Rename(ctx context.Context, a eggs.InodeID, from string, b eggs.InodeID, to string, _ bool) error {
	defer c.do()
	return c.Hooked.Rename(ctx, a, from, b, to, false)
}

// TestOpenDuringRename: a file that is opened while this mount renames it is not taken for the one that it replaces.
func TestOpenDuringRename(t *testing.T) {
	path, opened := make(chan string, 1), make(chan *os.File, 1)
	r := newChangeable(t, func(c *Config) {
		c.Client = afterRename{hooked(c), func() {
			f, _ := os.OpenFile(<-path, os.O_WRONLY|os.O_APPEND, 0)
			opened <- f
		}}
	})
	r.ok(r.succeed("log", "one\n"))
	path <- fmt.Sprint("/proc/self/fd/", r.open("log", unix.O_PATH).Fd())
	r.ok(os.Rename(r.path("log"), r.path("log.1")))
	f := <-opened
	r.write(f, "two\n")
	r.ok(f.Close())
	r.reads("log.1", "one\ntwo\n")
}

// TestOpenDuringMove: whoever opens a file that has left the directory since the lookup gets what has the name now.
func TestOpenDuringMove(t *testing.T) {
	r := newChangeable(t)
	r.sh(`cd "$O"; mkdir old; echo one > log`)
	r.before("Policies", func() error { return os.Rename(r.other("log"), r.other("old/log")) })
	r.sh(`echo two >> log`)
	r.reads("old/log", "one\n")
	r.reads("log", "two\n")
}
