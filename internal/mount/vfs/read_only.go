package vfs

import (
	"context"
	"path"
	"strings"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/display"
)

// explainTimeout bounds the requests for a log message, for which a refused call waits.
const explainTimeout = time.Second

// explanation is a log message about an inode, which is not repeated.
type explanation struct {
	id   eggs.InodeID
	text string
}

// refuseChange returns the error for a change of a finished write-once file. Programs show only "Read-only file
// system", so the first one in a directory is explained in the log. A file with hard links is explained separately; at
// is then its home.
func (fs *FS) refuseChange(op string, at dentry, cause string) error {
	fs.explainWriteOnce(at, "cannot be changed in place")
	return eggs.E(op, eggs.ReadOnly, cause)
}

// explainSecondWriter follows EROFS for a file that another mount is writing, or has written since it was opened.
func (fs *FS) explainSecondWriter(at dentry) {
	fs.explainWriteOnce(at, "cannot be written by several mounts, as MPI-IO or a shared log needs")
}

// explainWriteOnce logs what a write-once file does not allow, and the remedy, once for a directory.
func (fs *FS) explainWriteOnce(at dentry, limit string) {
	if logged, _ := fs.explained.ContainsOrAdd(explanation{at.dir, limit}, struct{}{}); logged {
		return
	}
	name := fs.describe(fs.viaOf(at))
	problem, target, placeholder := "files in this directory are write-once", path.Dir(name), "DIRECTORY"
	if at.inAnchor() && !fs.followsVia(at) {
		problem, target, placeholder = "this file with hard links is write-once", name, "FILE"
	}
	if strings.HasPrefix(name, unknownDir) {
		target = placeholder
	} else {
		target = display.ShellWord(path.Join("/", fs.config.RootPath, target))
		name = path.Join(fs.config.Mountpoint, name)
	}
	fs.log.Info("a program got EROFS: "+problem+", and "+limit,
		"path", name, "fix", "eggs policy set "+target+" files=changeable")
}

// followsVia reports whether the tag files of a file with hard links is that of its via's directory alone. It is not
// with several names, nor before protocol 18, when an anchor keeps the tags of its first link.
func (fs *FS) followsVia(home dentry) bool {
	ctx, cancel := context.WithTimeout(fs.ctx, explainTimeout)
	defer cancel()
	e, err := fs.client.Lookup(ctx, home.dir, home.name)
	if err != nil || e.Attr.Links > 1 {
		return false
	}
	anchor, err := fs.client.Stat(ctx, home.dir)
	return err == nil && anchor.LastOwner == fs.viaOf(home).dir && anchor.Policies.GetFiles() == nil
}
