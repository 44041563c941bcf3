package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// Names in the directory.
const (
	identityName = "identity"
	tempName     = "tmp"
)

// Options say which directory to open, and which disk it should be.
type Options struct {
	Path    string
	Want    eggs.DiskID    // the disk that must be there; 0: any, or format an empty directory
	Cluster eggs.ClusterID // refuse another cluster's disk; 0: take any
	Node    eggs.NodeID    // recorded when formatting

	// Adopt, if not nil, is asked about a disk of another cluster while Want is 0. If it agrees, the disk becomes
	// Cluster's. If it declines, it is asked again as if the disk belonged to its recorded Ancestor.
	Adopt func(Identity) (bool, error)
	// Ancestor is the first cluster from which Cluster descends by restores; 0: it was not restored.
	Ancestor eggs.ClusterID

	// Fault is for tests. It is called with an operation (sync, write, open, read, send, uncache, rename, remove,
	// check, direct, overwrite, punch, ping, ahead, cached) and a name, and returns the error that the system call
	// should seem to return.
	Fault func(op, name string) error
}

// Dir is an open disk directory. It is safe for concurrent use.
type Dir struct {
	path     string
	dir      *os.File // held open and locked
	fd       int
	identity Identity
	backing  Backing
	device   uint64
	inode    uint64
	fault    func(op, name string) error
	temps    atomic.Uint64

	writeErr error // see WriteError
	isNew    bool

	reads, writes callTracker
	counters      deviceCounters

	syncMu sync.Mutex
	syncs  map[string]*dirSync
}

// Open locks a disk directory and reads its identity, formatting it if it is
// empty and o.Want is zero. Kinds: NotExist when the directory or the disk wanted is not there,
// Conflict when it is another disk's or not a disk's, WrongCluster, InUse, Version, Corrupt, Permission, IO.
func Open(o Options) (_ *Dir, err error) {
	defer func() { err = explainDenial(o.Path, err) }()
	if o.Want == 0 {
		if err := mkdirAll(o.Path, 0o755, o.Fault); err != nil {
			return nil, err
		}
	}
	dir, err := os.OpenFile(o.Path, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, wrap("disk.Open", o.Path, err)
	}
	f := &Dir{
		path: o.Path, dir: dir, fd: int(dir.Fd()), fault: o.Fault, syncs: map[string]*dirSync{},
	}
	if err := f.open(o); err != nil {
		dir.Close()
		return nil, err
	}
	f.recordAncestor(o.Ancestor)
	f.closeToOthers()
	return f, nil
}

// closeToOthers makes the entries of the disk's directory private, and so all that is below them. Releases up to 0.9
// let every user read them. The directory itself may be root's. What can't be changed, as on a read-only disk, is tried
// again at the next Open.
func (f *Dir) closeToOthers() {
	names, _ := f.Names(".")
	for _, name := range names {
		var st unix.Stat_t
		err := unix.Fstatat(f.fd, name, &st, unix.AT_SYMLINK_NOFOLLOW)
		if err == nil && st.Mode&unix.S_IFMT != unix.S_IFLNK && st.Mode&0o077 != 0 {
			_ = unix.Fchmodat(f.fd, name, st.Mode&0o7700, 0)
		}
	}
}

func (f *Dir) open(o Options) error {
	const op = "disk.Open"
	err := unix.Flock(f.fd, unix.LOCK_EX|unix.LOCK_NB)
	if err == unix.EWOULDBLOCK {
		return &eggs.Error{
			Op: op, Name: f.path, Kind: eggs.InUse,
			Err: errors.New("another process serves this disk"),
		}
	}
	if err != nil {
		return wrap(op, f.path, err)
	}
	var st unix.Stat_t
	if err := unix.Fstat(f.fd, &st); err != nil {
		return wrap(op, f.path, err)
	}
	f.device, f.inode = st.Dev, st.Ino
	f.backing = newBacking(st.Dev, mountOf(f.fd))
	if o.Fault == nil { // the counters would not show an injected fault
		f.counters.open(sysfsDir(f.device), unix.Major(f.device) == loopMajor)
	}
	id, err := f.readIdentity()
	switch {
	case errors.Is(err, eggs.NotExist):
		f.isNew = true
		f.identity, err = f.format(o)
		return err
	case err != nil:
		return err
	}
	cluster := id.Cluster
	if id, err = f.adopt(id, o); err == nil {
		f.isNew = id.Cluster != cluster
		err = id.mustBe(o)
	}
	if err != nil {
		return &eggs.Error{Op: op, Name: f.path, Err: err}
	}
	f.identity = id
	if err = f.emptyTemps(); IsShortage(err) {
		return err
	}
	if err == nil && unix.Faccessat(f.fd, tempName, unix.W_OK, unix.AT_EACCESS) == unix.EACCES {
		err = unix.EACCES
	}
	f.writeErr = explainDenial(f.path, err)
	return nil
}

// WriteError returns the error with which Open failed to write to the directory, or nil. Such a disk can still be read.
func (f *Dir) WriteError() error { return f.writeErr }

// Close unlocks the directory.
func (f *Dir) Close() error { return f.dir.Close() }

// Path is where the directory was opened.
func (f *Dir) Path() string { return f.path }

// Identity returns which disk this is.
func (f *Dir) Identity() Identity { return f.identity }

// Backing returns the storage on which the directory was opened.
func (f *Dir) Backing() Backing { return f.backing }

// Check fails unless the path still leads to this directory, and its identity is still there. So it
// notices disks that were pulled, unmounted, swapped or emptied.
func (f *Dir) Check() error {
	const op = "disk.Check"
	if err := f.faulty("check", ""); err != nil {
		return wrap(op, f.path, err)
	}
	var st unix.Stat_t
	if err := unix.Stat(f.path, &st); err != nil {
		return wrap(op, f.path, err)
	}
	if st.Dev != f.device || st.Ino != f.inode {
		return &eggs.Error{
			Op: op, Name: f.path, Kind: eggs.Conflict,
			Err: fmt.Errorf("something else is there now than disk %s", f.identity.Disk),
		}
	}
	id, err := f.readIdentity()
	if eggs.KindOf(err) == eggs.NotExist { // on FUSE, an open can fail while AllowSegments replaces the file
		id, err = f.readIdentity()
	}
	if err != nil {
		return err
	}
	if id.Disk != f.identity.Disk {
		return &eggs.Error{
			Op: op, Name: f.path, Kind: eggs.Conflict,
			Err: fmt.Errorf("disk %s is there now instead of %s", id.Disk, f.identity.Disk),
		}
	}
	return nil
}

func (f *Dir) emptyTemps() error {
	if err := f.Mkdir(tempName); err != nil {
		return err
	}
	names, err := f.Names(tempName)
	if err != nil {
		return err
	}
	for _, n := range names {
		if err := f.Remove(tempName + "/" + n); err != nil {
			return err
		}
	}
	return nil
}

func (f *Dir) at(name string) string { return filepath.Join(f.path, name) }

// empty reports whether the directory holds nothing of value.
func (f *Dir) empty() (bool, error) {
	names, err := f.Names(".")
	if err != nil {
		return false, err
	}
	for _, n := range names {
		if n == "lost+found" {
			continue
		}
		if n == tempName { // from a formatting that was interrupted
			if in, err := f.Names(n); err == nil && len(in) <= 1 &&
				!strings.ContainsFunc(strings.Join(in, ""), notTemp) {
				continue
			}
		}
		return false, nil
	}
	return true, nil
}

// notTemp reports whether the names of temporary files lack the rune.
func notTemp(r rune) bool { return r < '0' || r > '9' }
