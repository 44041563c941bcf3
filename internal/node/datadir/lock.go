package datadir

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
)

// checkOwner fails if root runs on the data directory of a node that runs as another user, who could not read the files
// that root creates. Only the node's own files count: a container may run as root on a volume of any user.
func checkOwner(data string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	info, err := os.Stat(identityPath(data))
	if err != nil {
		info, err = os.Stat(filepath.Join(data, "lock"))
	}
	if err != nil || ownerOf(info) == 0 || createsAs(data, ownerOf(info)) {
		return nil
	}
	name := strconv.Itoa(int(ownerOf(info)))
	sudo := "'#" + name + "'"
	if u, err := user.LookupId(name); err == nil {
		name, sudo = u.Username, u.Username
	}
	return &eggs.Error{Op: "node.Lock", Name: data, Kind: eggs.Permission, Err: fmt.Errorf(
		"the data directory belongs to user %s, who could not read files that root creates: use systemctl, or run "+
			"this command with 'sudo -u %s'", name, sudo)}
}

// createsAs reports whether files that this process creates in dir belong to uid, as on file systems that map owners.
func createsAs(dir string, uid uint32) bool {
	f, err := os.CreateTemp(dir, "owner-")
	if err != nil {
		return false
	}
	defer os.Remove(f.Name())
	defer f.Close()
	info, err := f.Stat()
	return err == nil && ownerOf(info) == uid
}

func ownerOf(info os.FileInfo) uint32 { return info.Sys().(*syscall.Stat_t).Uid }

// Lock locks the data directory for this process. If another process has it, the error names that.
func Lock(data string) (*os.File, error) {
	f, err := lockUnsigned(data)
	if err != nil {
		return nil, err
	}
	if err := signLock(f); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// signLock writes the id of this process into the lock file.
func signLock(f *os.File) error {
	err := f.Truncate(0)
	if err == nil {
		_, err = f.WriteAt(fmt.Appendf(nil, "%d", os.Getpid()), 0)
	}
	if err != nil {
		return &eggs.Error{Op: "node.Lock", Name: filepath.Dir(f.Name()), Kind: eggs.IO, Err: err}
	}
	return nil
}

// lockUnsigned is Lock without signLock. It changes no file of a data directory that has been used before.
func lockUnsigned(data string) (*os.File, error) {
	fail := func(kind eggs.Kind, err error) error {
		return &eggs.Error{Op: "node.Lock", Name: data, Kind: kind, Err: err}
	}
	if err := checkOwner(data); err != nil {
		return nil, err
	}
	if err := disk.MkdirAll(data, 0o700); err != nil {
		return nil, fail(eggs.KindOf(err), err)
	}
	f, err := os.OpenFile(filepath.Join(data, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fail(eggs.IO, err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		pid := make([]byte, 16)
		n, _ := f.ReadAt(pid, 0)
		f.Close()
		return nil, fail(eggs.InUse,
			fmt.Errorf("another eggsnode (pid %s) uses this data directory", pid[:n]))
	}
	return f, nil
}
