package transfer

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/internal/backoff"
	"eggsfs/internal/client/undelete"
)

func (n *localNode) mkdir(_ context.Context, name string, like *attrs) (node, bool, error) {
	mode := like.mode | 0o700 // until all is in it
	if n.side.preserve {
		mode = 0o700
	}
	err := backoff.Uninterrupted(func() error { return unix.Mkdirat(n.fd, name, mode) })
	if err != nil && err != unix.EEXIST {
		return nil, false, pathError("mkdir", n.pathOf(name), err)
	}
	open := n.child
	if err == unix.EEXIST {
		open = n.existing
	}
	dir, openErr := open(name)
	if openErr != nil {
		return nil, false, openErr
	}
	if !dir.a.isDir() {
		dir.close()
		return nil, false, pathError("mkdir", dir.a.path, unix.EEXIST)
	}
	return dir, err == nil, nil
}

// inheritedMode ignores a default ACL, since a plain copy sets the mode with chmod(2).
func (*localNode) inheritedMode(_ context.Context, like *attrs) (uint32, error) {
	return like.mode, nil
}

func (n *localNode) allowWrites(context.Context) error {
	if n.a.mode&0o700 == 0o700 || int(n.a.uid) != os.Geteuid() {
		return nil
	}
	return pathError("chmod", n.a.path, n.chmod(n.a.mode|0o700))
}

// rename replaces a name by a temporary one, or removes that.
func (n *localNode) rename(temp, name string) error {
	err := backoff.Uninterrupted(func() error { return unix.Renameat(n.fd, temp, n.fd, name) })
	if err != nil {
		n.remove(temp)
	}
	return pathError("get", n.pathOf(name), err)
}

func (n *localNode) remove(temp string) {
	_ = backoff.Uninterrupted(func() error { return unix.Unlinkat(n.fd, temp, 0) }) // another error is being reported
}

// localDraft is a draft under a temporary name.
type localDraft struct {
	*localNode
	dir        *localNode
	temp, name string // temp is "" once it is gone
	like       *attrs
	content    *sparseFile // of a regular file
}

func (n *localNode) create(_ context.Context, name string, like *attrs, _ node) (draft, error) {
	d := &localDraft{dir: n, temp: undelete.DraftName(name), name: name, like: like}
	fd, err := d.createTemp()
	if err != nil {
		return nil, err
	}
	if d.localNode, err = n.side.adopt(fd, n.pathOf(name)); err != nil {
		n.remove(d.temp)
		return nil, err
	}
	// Only open(2) creates and opens in one step. Another user's file must not get the attributes.
	if a := d.attrs(); a.kind != like.kind || a.links != 1 || a.device != like.device || a.symlink != like.symlink {
		d.abort()
		return nil, fmt.Errorf("%s: another program replaced it while it was created", quote(a.path))
	}
	if like.isRegular() {
		d.content = &sparseFile{f: d.f, everyBlock: n.side.preserve}
	}
	return d, nil
}

// createTemp creates and opens the inode.
func (d *localDraft) createTemp() (int, error) {
	dir, path, like := d.dir.fd, d.dir.pathOf(d.name), d.like
	switch {
	case like.isRegular():
		fd, err := openAt(dir, d.temp, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL, 0o600)
		return fd, pathError("open", path, err)
	case like.isSymlink():
		if err := backoff.Uninterrupted(func() error { return unix.Symlinkat(like.symlink, dir, d.temp) }); err != nil {
			return 0, pathError("symlink", path, err)
		}
	default:
		err := backoff.Uninterrupted(func() error { return unix.Mknodat(dir, d.temp, like.kind, int(like.device)) })
		if err != nil {
			return 0, pathError("mknod", path, err)
		}
	}
	fd, err := openAt(dir, d.temp, unix.O_PATH|unix.O_NOFOLLOW, 0)
	if err != nil {
		d.dir.remove(d.temp)
	}
	return fd, pathError("open", path, err)
}

func (d *localDraft) filler() filler {
	if d.content == nil {
		return nil
	}
	return d.content
}

func (d *localDraft) setModeAndTimes(ctx context.Context, mode uint32, atime, mtime time.Time) error {
	if d.content != nil { // first, since it changes the time and clears the set-id bits
		if err := d.content.end(); err != nil {
			return err
		}
	}
	return d.localNode.setModeAndTimes(ctx, mode, atime, mtime)
}

func (d *localDraft) publish(ctx context.Context) (_ fileID, err error) {
	if d.like.replaces != nil {
		if d.like.mode, err = keepLocalAccess(d.f, d.a.path, d.like.mode); err != nil {
			return fileID{}, err
		}
	}
	if !d.side.preserve {
		if err := setPlain(ctx, d, d.like); err != nil {
			return fileID{}, err
		}
	}
	if err := d.f.Close(); err != nil {
		return fileID{}, err
	}
	temp := d.temp
	d.temp = ""
	return d.a.id, d.dir.rename(temp, d.name)
}

func (d *localDraft) abort() {
	d.close()
	if d.temp != "" {
		d.dir.remove(d.temp)
	}
}

// linker remembers the path of the file instead of a file descriptor, since a tree may have millions of such files.
func (n *localNode) linker(name string, file fileID) linkFunc {
	side, rel := n.side, filepath.Join(n.rel, name)
	return func(_ context.Context, to node, name string) error {
		first, err := side.root.descend(rel)
		if err != nil {
			return refusal{err}
		}
		defer first.close()
		if first.a.id != file {
			return errReplaced
		}
		return first.addName(to.(*localNode), name, true)
	}
}

// addName gives a file another name. With replace, it replaces the file that has that.
func (n *localNode) addName(dir *localNode, name string, replace bool) error {
	link := func(name string) error {
		return n.viaProc(func(path string) error {
			return unix.Linkat(unix.AT_FDCWD, path, dir.fd, name, unix.AT_SYMLINK_FOLLOW)
		})
	}
	if err := link(name); err != unix.EEXIST || !replace {
		return refused(err)
	}
	temp := undelete.DraftName(name)
	if err := link(temp); err != nil {
		return refusal{err}
	}
	defer dir.remove(temp) // rename(2) keeps both names if they are the same file
	return dir.rename(temp, name)
}

// descend opens a relative path with O_PATH, and follows no symlink in it.
func (n *localNode) descend(rel string) (*localNode, error) {
	fd := n.fd
	for name := range strings.SplitSeq(rel, "/") {
		next, err := openAt(fd, name, unix.O_PATH|unix.O_NOFOLLOW, 0)
		if fd != n.fd {
			unix.Close(fd)
		}
		if err != nil {
			return nil, err
		}
		fd = next
	}
	return new(machine).adopt(fd, n.pathOf(rel))
}
