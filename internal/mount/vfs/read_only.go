package vfs

import (
	"path"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/display"
)

// refuseChange returns the error for a change of a finished write-once file. Programs show only "Read-only file
// system", so the first one in a directory is explained in the log.
func (fs *FS) refuseChange(op string, at dentry, cause string) error {
	err := eggs.E(op, eggs.ReadOnly, cause)
	at = fs.viaOf(at)
	if _, explained := fs.explained.get(at.dir); explained {
		return err
	}
	fs.explained.put(at.dir, at)
	name, dir := fs.describe(at), "DIRECTORY"
	if !strings.HasPrefix(name, unknownDir) {
		dir = display.ShellWord(path.Join("/", fs.config.RootPath, path.Dir(name)))
		name = path.Join(fs.config.Mountpoint, name)
	}
	fs.log.Info("a program got EROFS: files in this directory are write-once, and cannot be changed in place",
		"path", name, "fix", "eggs policy set "+dir+" files=changeable")
	return err
}
