package node

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"eggsfs/eggs"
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
		"the data folder belongs to user %s, who could not read files that root creates: use systemctl, or run "+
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
