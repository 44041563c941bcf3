package vfs

import (
	"path"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/display"
)

// refuseChange returns the error for a change of a finished write-once file. Programs show only "Read-only file
// system", so the first one in a directory is explained in the log. A file with hard links has its own policy, and is
// explained separately; at is then its home.
func (fs *FS) refuseChange(op string, at dentry, cause string) error {
	err := eggs.E(op, eggs.ReadOnly, cause)
	if _, explained := fs.explained.get(at.dir); explained {
		return err
	}
	fs.explained.put(at.dir, at)
	name := fs.describe(fs.viaOf(at))
	problem, target, placeholder := "files in this directory are write-once", path.Dir(name), "DIRECTORY"
	if at.inAnchor() {
		problem, target, placeholder = "this file with hard links is write-once", name, "FILE"
	}
	if strings.HasPrefix(name, unknownDir) {
		target = placeholder
	} else {
		target = display.ShellWord(path.Join("/", fs.config.RootPath, target))
		name = path.Join(fs.config.Mountpoint, name)
	}
	fs.log.Info("a program got EROFS: "+problem+", and cannot be changed in place",
		"path", name, "fix", "eggs policy set "+target+" files=changeable")
	return err
}
