package fuse

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/needs"
)

func init() { helpers["fcntl"] = helpFcntl }

// helpFcntl opens L to overwrite or to change it, and locks it, tries to, or asks who has locked it.
func helpFcntl(args []string) error {
	flags := map[string]int{"overwrite": os.O_RDWR | os.O_CREATE | os.O_TRUNC, "change": os.O_RDWR}
	f, err := os.OpenFile("L", flags[args[0]], 0o644)
	if err != nil {
		return err
	}
	l := unix.Flock_t{Type: unix.F_WRLCK}
	switch args[1] {
	case "hold":
		err = unix.FcntlFlock(f.Fd(), unix.F_SETLKW, &l)
		fmt.Println("up")
		_, _ = io.ReadAll(os.Stdin)
	case "try":
		if err = unix.FcntlFlock(f.Fd(), unix.F_SETLK, &l); errors.Is(err, syscall.EAGAIN) {
			fmt.Println("busy")
			err = nil
		}
	case "ask":
		err = unix.FcntlFlock(f.Fd(), unix.F_GETLK, &l)
		fmt.Println(l.Type, l.Start, l.Len, l.Pid)
	}
	return errors.Join(err, f.Close())
}

// fcntl is a shell's command for that.
func fcntl(how, what string) string {
	exe, _ := os.Executable()
	return "EGGS_HELPER=fcntl " + exe + " " + how + " " + what
}

// begin starts a script that says "up" or "busy", and ends with its standard input.
func (r *testMount) begin(script string) (says func() string, end func()) {
	r.Helper()
	c := exec.Command("bash", "-c", script)
	r.enter(c)
	in, out := r.startPiped(c)
	says = func() string {
		b := make([]byte, 5)
		n, err := io.ReadAtLeast(out, b, 3)
		r.ok(err)
		return strings.TrimSpace(string(b[:n]))
	}
	return says, func() {
		r.ok(in.Close())
		r.ok(c.Wait())
	}
}

// locksOut checks that one lock keeps all others out, whichever way programs open a file with content: to overwrite, to
// read or to change it.
func (r *testMount) locksOut() {
	r.Helper()
	needs.Programs(r.T, "flock")
	r.sh("echo 123 > L")
	for kind, ways := range map[string][][2]string{ // how to hold it, and how to try
		"flock": {
			{"exec 9>L; flock 9; echo up; cat", "exec 9>L; flock -n 9 || echo busy"},
			{"exec 9<L; flock 9; echo up; cat", "exec 9<L; flock -n 9 || echo busy"},
			{"flock L bash -c 'echo up; cat'", "flock -n L true || echo busy"},
		},
		"fcntl": {
			{fcntl("overwrite", "hold"), fcntl("overwrite", "try")},
			{fcntl("change", "hold"), fcntl("change", "try")},
		},
	} {
		for _, holder := range ways {
			says, end := r.begin(holder[0])
			says()
			others := ""
			for _, other := range ways {
				others += "(" + other[1] + ") &\n"
			}
			if out := r.sh(others + "wait"); strings.Count(out, "busy\n") != len(ways) {
				r.Errorf("%s: %s\nholds it, and one of these gets it too: %q\n%s", kind, holder[0], out, others)
			}
			end()
			r.sh("exec 9<L; flock 9; flock -u 9; echo 123 > L") // flock waits for the holder's RELEASE
		}
	}
	var all []func() string
	got := 0
	for range 8 {
		says, end := r.begin("exec 9>L; flock -n 9 && echo up || echo busy; cat")
		all = append(all, says)
		defer end()
	}
	for _, says := range all {
		if says() == "up" {
			got++
		}
	}
	if got != 1 {
		r.Errorf("%d of 8 programs that come at once get the lock", got)
	}
}

// A lock file that is overwritten gets another inode, and the kernel's own locks are by inode. So two jobs once ran at
// the same time under one lock.
func TestLocksAreByName(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	r := newTestMount(t)
	r.locksOut()
	says, end := r.begin("exec 9>L; flock 9; echo up; cat")
	says()
	r.sh("if timeout 0.1 flock L true; then exit 1; fi") // a signal ends who waits
	r.sh("mv L K; if flock -n K true; then exit 1; fi; mv K L")
	r.sh("echo new > N; mv N L; flock -n L true") // another file, as on a local disk
	end()

	a := r.open("L", os.O_RDWR|os.O_TRUNC)
	b, err := os.Open(r.path("L"))
	r.ok(err)
	r.ok(unix.FcntlFlock(a.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK, Start: 5, Len: 10}))
	if got, want := r.sh(fcntl("change", "ask")), fmt.Sprintln(unix.F_WRLCK, 5, 10, os.Getpid()); got != want {
		t.Errorf("the lock in the way is %q, want %q", got, want)
	}
	r.ok(b.Close()) // which ends all that this process has locked
	if got := r.sh(fcntl("change", "try")); got != "" {
		t.Errorf("after the close it is %s", got)
	}
}

// TestUnlockNamesCaller: an unlock publishes the caller's files, which need not be the process that has locked.
func TestUnlockNamesCaller(t *testing.T) {
	in := &gofuse.LkIn{Lk: gofuse.FileLock{Typ: syscall.F_UNLCK}}
	in.Pid = 7
	if got := lockOf(in).PID; got != in.Pid {
		t.Errorf("process %d, want %d", got, in.Pid)
	}
}

// TestReadOnlyMountSharesLocks: it also gets the lines of a log that are not published yet.
func TestReadOnlyMountSharesLocks(t *testing.T) {
	r := newChangeable(t)
	_, readOnly := r.mount(func(c *Config) { c.ReadOnly = true })
	r.sh(`R='` + readOnly + `'; echo one >>log
		if flock log flock -n -s "$R/log" true; then echo "it has passed a lock"; exit 1; fi
		if flock -s "$R/log" flock -n log true; then echo "its lock was passed"; exit 1; fi`)
	log, err := os.OpenFile(r.path("log"), os.O_WRONLY|os.O_APPEND, 0)
	r.ok(err)
	defer log.Close()
	_, err = log.WriteString("two\n")
	r.ok(err)
	if got, err := os.ReadFile(readOnly + "/log"); string(got) != "one\ntwo\n" {
		t.Errorf("the log has %q, %v", got, err)
	}
}

// TestEndOfShellsLockPublishes: flock(1) has exited when its shell closes the descriptor.
func TestEndOfShellsLockPublishes(t *testing.T) {
	newTestMount(t).sh(`echo 1 >f; exec 9<f; flock 9; exec 8>f; echo 2 >&8; exec 9<&-
		[ "$(flock "$O/f" cat "$O/f" 8>&-)" = 2 ]`)
}

// TestLockBesideReader: the holder of a lock never reads an overwritten file from the cache, and a reader without a
// lock never reads two versions.
func TestLockBesideReader(t *testing.T) {
	newTestMount(t).python(`
import errno, fcntl
def save(content):
    with open(os.environ["O"] + "/f", "wb") as f: f.write(content)
save(b"old" * 100000)
reader, holder = open("f", "rb", 0), open("f", "rb", 0)
head = reader.read(5)
save(b"new")
fcntl.flock(holder, fcntl.LOCK_SH)
try: raise AssertionError(holder.read(3))
except OSError as e: assert e.errno == errno.ESTALE, e
assert head + reader.readall() == b"old" * 100000
fcntl.flock(holder, fcntl.LOCK_UN); reader.close()
for content in b"new", b"a longer one":
    save(content)
    fcntl.flock(holder, fcntl.LOCK_SH)
    assert os.pread(holder.fileno(), 100, 0) == content and os.fstat(holder.fileno()).st_size == len(content)
    fcntl.flock(holder, fcntl.LOCK_UN)`)
}
