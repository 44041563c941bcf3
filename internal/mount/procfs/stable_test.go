package procfs

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/require"
)

// busyProcess is this process, with many descriptors that have become stable.
type busyProcess struct {
	t      *testing.T
	dir    int
	stable stableDescriptors
	idle   []int // the descriptors
	path   string
	file   File
	now    time.Time
}

func newBusyProcess(t *testing.T) *busyProcess {
	p := &busyProcess{t: t, path: filepath.Join(t.TempDir(), "file"), now: time.Unix(1000, 0)}
	var st unix.Statx_t
	require.NoError(t, os.WriteFile(p.path, nil, 0o600))
	require.NoError(t, unix.Statx(unix.AT_FDCWD, p.path, 0, unix.STATX_INO, &st))
	p.file, p.dir = File{st.Dev_major, st.Dev_minor, st.Ino, true}, p.open("/proc/self/fd", unix.O_RDONLY)
	if require.NoError(t, unix.Statx(p.dir, "", unix.AT_EMPTY_PATH, unix.STATX_SIZE, &st)); st.Size == 0 {
		t.Skip("this kernel does not count descriptors")
	}
	for range 200 {
		p.idle = append(p.idle, p.open(os.DevNull, unix.O_RDONLY))
	}
	for range stableAfter {
		if p.lacks() || p.search() != NoAccess {
			t.Fatal("descriptors are stable too early, or the file is open")
		}
	}
	if !p.lacks() {
		t.Fatal("no descriptor has become stable")
	}
	return p
}

func (p *busyProcess) open(path string, flags int) int {
	fd, err := unix.Open(path, flags|unix.O_CLOEXEC, 0)
	require.NoError(p.t, err)
	p.t.Cleanup(func() { unix.Close(fd) })
	return fd
}

// duplicateTo leaves the file open at one number only.
func (p *busyProcess) duplicateTo(to int) {
	f, err := os.OpenFile(p.path, os.O_WRONLY, 0)
	require.NoError(p.t, err)
	defer f.Close()
	require.NoError(p.t, unix.Dup3(int(f.Fd()), to, unix.O_CLOEXEC))
}

func (p *busyProcess) lacks() bool { return p.stable.lacks(p.dir, p.file, p.now) }

func (p *busyProcess) search() Access {
	_, err := unix.Seek(p.dir, 0, unix.SEEK_SET)
	require.NoError(p.t, err)
	a, err := p.stable.search(p.dir, uint32(os.Getpid()), p.file, p.now)
	require.NoError(p.t, err)
	return a
}

// A close inspects a number of descriptors that does not grow with those that are open.
func TestStableDescriptorsAreSkipped(t *testing.T) {
	p := newBusyProcess(t)
	if n := len(p.stable.probes); n > firstStable+freeProbes {
		t.Errorf("%d descriptors are inspected", n)
	}
	if p.open(os.DevNull, unix.O_RDONLY); !p.lacks() {
		t.Error("one more descriptor needs a search")
	}
}

// The file is found wherever a program usually puts it, and anywhere after stableFor.
func TestStableDescriptorsFindDuplicates(t *testing.T) {
	for name, hold := range map[string]func(*busyProcess){
		"at the lowest unused number": func(p *busyProcess) { p.open(p.path, unix.O_WRONLY) },
		"at a high number": func(p *busyProcess) {
			p.duplicateTo(900)
			p.t.Cleanup(func() { unix.Close(900) })
		},
		"in place of a recent descriptor": func(p *busyProcess) {
			recent := p.open(os.DevNull, unix.O_RDONLY)
			p.search()
			p.duplicateTo(recent)
		},
		"in place of a stable one, later": func(p *busyProcess) {
			p.duplicateTo(p.idle[100])
			p.now = p.now.Add(stableFor + 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newBusyProcess(t)
			if hold(p); p.lacks() || p.search() != UntilExec {
				t.Fatal("the file is not found")
			}
			p.file.Ino = 0
			for range stableAfter {
				p.search()
			}
			if p.lacks() {
				t.Error("a process that duplicates files has stable descriptors")
			}
		})
	}
}

// A file that the process has kept open is found when another of its descriptors is closed. Its own stable descriptor
// used to be skipped, so that closing a duplicate of a log file published it.
func TestStableDescriptorOfTheFile(t *testing.T) {
	p := newBusyProcess(t)
	p.duplicateTo(p.idle[100])
	kept := p.file
	p.file.Ino = 0 // other files are closed
	for range stableAfter {
		p.search()
	}
	if !p.lacks() {
		t.Fatal("no descriptor has become stable")
	}
	if p.file = kept; p.lacks() || p.search() != UntilExec {
		t.Error("the file is not found")
	}
}
