package fuse

import (
	"encoding/json"
	"errors"
	"strings"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/mount/mountctl"
)

// settingsXattr is an unlisted attribute of the mount's root with Config.Settings as JSON. The kernel checks no
// permissions in the system namespace, so reading it needs no request to the cluster.
const settingsXattr = "system.eggsfs.settings"

// Running describes an existing mount.
type Running struct {
	Config  Config   // only FsName and the fields that Config.Word sets
	Options []string // as /proc/self/mountinfo shows them
	path    string
}

// FindMount describes the EggsFS mount at a path.
func FindMount(path string) (*Running, error) {
	path, err := mountpoint(path)
	if err != nil {
		return nil, err
	}
	top := topMount(path)
	if top == nil || top.FSType != FSType {
		return nil, &eggs.Error{
			Op: "fuse.FindMount", Name: path, Kind: eggs.NotExist, Err: errors.New("no EggsFS is mounted there"),
		}
	}
	// The mount's own options come last: a read-only bind mount of a writable file system is read-only.
	r := &Running{Options: strings.Split(top.VFSOptions+","+top.Options, ","), path: path}
	r.Config = Config{FsName: top.Source, Suid: true, Dev: true}
	for _, word := range r.Options {
		r.Config.Word(word)
	}
	return r, nil
}

// ReadSettings returns the Config.Settings of the mount's daemon.
func (r *Running) ReadSettings() (settings map[string]string, err error) {
	value := make([]byte, mountctl.MaxValue)
	n, err := unix.Getxattr(r.path, settingsXattr, value)
	if err == nil {
		err = json.Unmarshal(value[:n], &settings)
	}
	if err != nil {
		return nil, &eggs.Error{Op: "fuse.ReadSettings", Name: r.path, Kind: eggs.IO, Err: err}
	}
	return settings, nil
}

// Remount makes the mount allow what r.Config says.
func (r *Running) Remount() error {
	bad := func(k eggs.Kind, err error) error {
		return &eggs.Error{Op: "fuse.Remount", Name: r.path, Kind: k, Err: err}
	}
	switch err := unix.Mount("", r.path, "", unix.MS_REMOUNT|directFlags(&r.Config), ""); {
	case errors.Is(err, unix.EBUSY):
		return bad(eggs.InUse, errors.New("a file is open for writing"))
	case errors.Is(err, unix.EPERM):
		return bad(eggs.Permission, errors.New("only root can remount"))
	case err != nil:
		return bad(eggs.IO, err)
	}
	if err := checkMountFlags(&r.Config, topMount(r.path)); err != nil {
		return bad(eggs.Unsupported, err)
	}
	return nil
}
