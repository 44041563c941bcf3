package mounts

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/vfs"
)

const pageSize = 4096 // and the largest file

// process is a program with one thread. It holds scenario.mu, except while it sleeps or is in a system call.
type process struct {
	*machine
	s   *scenario
	pid uint32
	rng *rand.Rand
	cwd eggs.InodeID

	revalidate bool         // the system call is being repeated after ESTALE
	parent     eggs.InodeID // the directory that the last path led to
	calling    string       // the system call that it is in
	waited     time.Duration
}

// call makes a system call. A mount that was killed meanwhile has not answered it.
func (p *process) call(f func() error, format string, args ...any) error {
	p.calling, p.waited = fmt.Sprintf(format, args...), 0
	begun := time.Now()
	p.s.mu.Unlock()
	err := error(unix.ENOTCONN)
	if !p.killed() {
		err = f()
	}
	p.s.mu.Lock()
	if p.killed() {
		err = unix.ENOTCONN
	}
	p.logf("%s = %v (%v)", p.calling, err, time.Since(begun).Round(time.Millisecond))
	p.calling = ""
	return err
}

// callByName makes a system call that takes a path. After ESTALE the kernel tries once more, without cached names.
func (p *process) callByName(f func() error, format string, args ...any) error {
	return p.call(func() error {
		err := f()
		if eggs.KindOf(err) == eggs.Stale {
			p.logf("  ESTALE")
			p.revalidate = true
			err = f()
			p.revalidate = false
		}
		return err
	}, format, args...)
}

// request precedes each request to the mount, and returns its context.
func (p *process) request() context.Context {
	if f := p.onRequest.Load(); f != nil {
		(*f)()
	}
	return p.fs.Context()
}

func (p *process) caller() vfs.Caller { return vfs.Caller{PID: p.pid} }

// How a component of a path is looked up.
const (
	parentLocked = 1 << iota
	uncached     // the name of an exclusive operation, or the target of a rename
)

// lookup resolves one component. A cached name that turns out to be wrong is dropped, and looked up again.
func (p *process) lookup(at dentry, how int) (eggs.InodeID, error) {
	if c, valid := p.cached(at); valid && !p.revalidate && how&uncached == 0 {
		return c.node, nil
	} else if c != nil {
		e, err := p.fs.Lookup(p.request(), p.caller(), at.dir, at.name)
		if err == nil && e.ID == c.node {
			p.update(e.ID, func(n *inode) { n.lookups, c.expires = n.lookups+1, time.Now().Add(e.NameTimeout) })
			return e.ID, nil
		}
		if err == nil {
			p.fs.Forget(e.ID, 1)
		}
		if now, _ := p.cached(at); now == c {
			p.move(at, dentry{})
		}
	}
	if how&parentLocked == 0 {
		defer p.inode(at.dir).names.rlock()()
	}
	if p.isRemoved(at.dir) {
		return 0, eggs.NotExist
	}
	e, err := p.fs.Lookup(p.request(), p.caller(), at.dir, at.name)
	if err == nil {
		p.remember(at, e)
	}
	return e.ID, err
}

func (p *process) isRemoved(dir eggs.InodeID) (removed bool) {
	p.update(dir, func(n *inode) { removed = n.removed })
	return removed
}

// walk resolves all components of a path but the last.
func (p *process) walk(name string) (at dentry, err error) {
	if at.dir = p.cwd; path.IsAbs(name) {
		at.dir = eggs.Root
	}
	for part := range strings.SplitSeq(strings.TrimPrefix(name, "/"), "/") {
		if at.name != "" {
			if at.dir, err = p.lookup(at, 0); err != nil {
				return at, err
			}
		}
		at.name = part
	}
	p.parent = at.dir
	return at, nil
}

// lookupFree looks up a name that may be created. Its directory is locked. node is 0 if the name is free.
func (p *process) lookupFree(at dentry) (node eggs.InodeID, err error) {
	node, err = p.lookup(at, parentLocked|uncached)
	if errors.Is(err, eggs.NotExist) && !p.isRemoved(at.dir) {
		return 0, nil
	}
	return node, err
}

func (p *process) stat(name string) (node eggs.InodeID, err error) {
	err = p.callByName(func() error {
		at, err := p.walk(name)
		if err == nil {
			node, err = p.lookup(at, 0)
		}
		return err
	}, "stat %s", name)
	return node, err
}

// onNode makes a system call that sends a request for the inode that a path leads to.
func (p *process) onNode(name string, send func(eggs.InodeID) error, call string) error {
	return p.callByName(func() error {
		at, err := p.walk(name)
		if err != nil {
			return err
		}
		node, err := p.lookup(at, 0)
		if err != nil {
			return err
		}
		return send(node)
	}, "%s %s", call, name)
}

// getAttr is a stat(2) whose lookup is too old for its attributes.
func (p *process) getAttr(name string) (a vfs.Attr, err error) {
	err = p.onNode(name, func(node eggs.InodeID) (err error) {
		a, err = p.fs.GetAttr(p.request(), node, false)
		return err
	}, "getattr")
	return a, err
}

func (p *process) setAttr(name string, size *uint64, s client.SetAttr, call string) error {
	return p.onNode(name, func(node eggs.InodeID) error {
		defer p.inode(node).names.lock()()
		p.request()
		a, err := p.fs.SetAttr(p.caller(), node, nil, size, s)
		if err == nil && size != nil {
			p.update(node, func(n *inode) { n.size, n.page, n.changes = a.Size, nil, n.changes+1 })
		}
		return err
	}, call)
}

func (p *process) chmod(name string, mode uint32) error {
	return p.setAttr(name, nil, client.SetAttr{Mode: &mode}, fmt.Sprintf("chmod %o", mode))
}

// truncate makes a file empty.
func (p *process) truncate(name string) error {
	return p.setAttr(name, new(uint64), client.SetAttr{}, "truncate")
}

func (p *process) link(oldName, newName string) error {
	return p.onNode(oldName, func(node eggs.InodeID) error {
		at, err := p.walk(newName)
		if err != nil {
			return err
		}
		defer p.inode(at.dir).names.lock()()
		if taken, err := p.lookupFree(at); err != nil {
			return err
		} else if taken != 0 {
			return eggs.Exist
		}
		defer p.inode(node).names.lock()()
		p.request()
		e, err := p.fs.Link(p.caller(), node, at.dir, at.name)
		if err == nil {
			p.remember(at, e)
		}
		return err
	}, "link as "+newName)
}

// makeNode is mkdir(2), symlink(2) or mknod(2).
func (p *process) makeNode(call, name string, send func(dentry) (vfs.Entry, error)) (node eggs.InodeID, err error) {
	err = p.callByName(func() error {
		at, err := p.walk(name)
		if err != nil {
			return err
		}
		defer p.inode(at.dir).names.lock()()
		if node, err = p.lookupFree(at); err != nil {
			return err
		} else if node != 0 {
			return eggs.Exist
		}
		p.request()
		e, err := send(at)
		if node = e.ID; err == nil {
			p.remember(at, e)
		}
		return err
	}, "%s %s", call, name)
	return node, err
}

func (p *process) mkdir(name string) (eggs.InodeID, error) {
	return p.makeNode("mkdir", name, func(at dentry) (vfs.Entry, error) {
		return p.fs.Mkdir(p.caller(), at.dir, at.name, 0o755)
	})
}

func (p *process) symlink(name string) (eggs.InodeID, error) {
	return p.makeNode("symlink", name, func(at dentry) (vfs.Entry, error) {
		return p.fs.Symlink(p.caller(), at.dir, at.name, "target")
	})
}

func (p *process) mknod(name string) (eggs.InodeID, error) {
	return p.makeNode("mknod", name, func(at dentry) (vfs.Entry, error) {
		return p.fs.Mknod(p.caller(), at.dir, at.name, 0o644, eggs.Special{})
	})
}

// remove is unlink(2) or rmdir(2).
func (p *process) remove(name string) error {
	return p.callByName(func() error {
		at, err := p.walk(name)
		if err != nil {
			return err
		}
		defer p.inode(at.dir).names.lock()()
		node, err := p.lookup(at, parentLocked)
		if err != nil {
			return err
		}
		defer p.inode(node).names.lock()()
		if ctx := p.request(); node.IsDir() {
			err = p.fs.Rmdir(ctx, p.caller(), at.dir, at.name)
		} else {
			err = p.fs.Unlink(p.caller(), at.dir, at.name)
		}
		if err == nil {
			p.update(node, func(n *inode) { n.removed = node.IsDir() })
			p.move(at, dentry{})
		}
		return err
	}, "remove %s", name)
}

func (p *process) rename(oldName, newName string, flags uint32) error {
	return p.callByName(func() error {
		from, err := p.walk(oldName)
		if err != nil {
			return err
		}
		to, err := p.walk(newName)
		if err != nil {
			return err
		}
		first, second := from.dir, to.dir
		if strings.Count(oldName, "/") > strings.Count(newName, "/") { // an ancestor is locked first
			first, second = second, first
		}
		if first != second {
			defer p.renames.lock()()
			defer p.inode(first).names.lock()()
		}
		defer p.inode(second).names.lock()()
		return p.renameLocked(from, to, flags)
	}, "rename %s %s, flags %d", oldName, newName, flags)
}

func (p *process) renameLocked(from, to dentry, flags uint32) error {
	if _, err := p.lookup(from, parentLocked); err != nil {
		return err
	}
	target, err := p.lookupFree(to)
	switch {
	case err != nil:
		return err
	case target != 0 && flags == unix.RENAME_NOREPLACE:
		return eggs.Exist
	case target != 0:
		defer p.inode(target).names.lock()()
	}
	if err = p.fs.Rename(p.request(), p.caller(), from.dir, from.name, to.dir, to.name, flags); err == nil {
		p.update(target, func(n *inode) { n.removed = target.IsDir() })
		p.move(from, to)
	}
	return err
}

func (p *process) open(name string, flags uint32) (d *descriptor, err error) {
	d = &descriptor{pid: p.pid, flags: flags}
	err = p.callByName(func() error {
		at, err := p.walk(name)
		if err != nil {
			return err
		}
		if flags&unix.O_CREAT != 0 {
			err = p.create(at, d)
		} else {
			d.node, err = p.lookup(at, 0)
		}
		if err == nil && d.handle == nil {
			err = p.openNode(d)
		}
		if err == nil {
			p.update(d.node, func(*inode) { p.proc.descriptors = append(p.proc.descriptors, d) })
		}
		return err
	}, "open %s, flags %#o", name, flags)
	return d, err
}

// create gives a descriptor its node, and also its handle if the name is free.
func (p *process) create(at dentry, d *descriptor) (err error) {
	defer p.inode(at.dir).names.lock()()
	switch d.node, err = p.lookupFree(at); {
	case err == nil && d.node != 0 && d.flags&unix.O_EXCL != 0:
		return eggs.Exist
	case err != nil || d.node != 0:
		return err
	}
	e, h, err := p.fs.Create(p.request(), p.caller(), at.dir, at.name, d.flags, 0o644)
	if err == nil {
		d.node, d.handle = e.ID, h
		p.remember(at, e)
	}
	return err
}

func (p *process) openNode(d *descriptor) (err error) {
	truncates := d.flags&unix.O_TRUNC != 0
	if truncates {
		defer p.inode(d.node).names.lock()()
	}
	if d.handle, err = p.fs.Open(p.request(), p.caller(), d.node, d.flags&^unix.O_CREAT); err != nil {
		return err
	}
	if truncates {
		p.update(d.node, func(n *inode) { n.size = 0 })
	}
	if truncates || !d.handle.KeepCache() {
		p.InvalidatePages(d.node)
	}
	return nil
}

// write is pwrite(2), or write(2) if the descriptor appends.
func (p *process) write(d *descriptor, off int, data string) error {
	return p.call(func() error {
		defer p.inode(d.node).names.lock()()
		defer p.inode(d.node).pageLock.lock()()
		if d.flags&unix.O_APPEND != 0 {
			p.update(d.node, func(n *inode) { off = int(n.size) })
		}
		p.request()
		if err := d.handle.Write(p.caller(), []byte(data), int64(off), d.flags, false); err != nil {
			return err
		}
		p.update(d.node, func(n *inode) {
			if n.page != nil && !d.handle.DirectIO() {
				page := overwrite(*n.page, off, data)
				n.page = &page
			}
			n.size, n.changes = max(n.size, int64(off+len(data))), n.changes+1
		})
		return nil
	}, "write %q at %d", data, off)
}

// read reads the whole file. The kernel asks for the size first, and drops its page if that has changed.
func (p *process) read(d *descriptor) (data string, err error) {
	err = p.call(func() error {
		var changes uint64
		p.update(d.node, func(n *inode) { changes = n.changes })
		a, err := d.handle.GetAttr(p.request())
		if err != nil {
			return err
		}
		defer p.inode(d.node).pageLock.lock()()
		var page *string
		p.update(d.node, func(n *inode) {
			if n.changes == changes && n.size != a.Size {
				n.size, n.page = a.Size, nil
			}
			page = n.page
		})
		if page != nil && !d.handle.DirectIO() {
			data = *page
			return nil
		}
		p.request()
		buf := make([]byte, pageSize)
		n, view, err := d.handle.Read(buf, 0)
		if data = string(buf[:n]); view != nil {
			data = string(slices.Concat(view.Slices...))
			view.Release()
		}
		if page := data; err == nil && !d.handle.DirectIO() {
			p.update(d.node, func(n *inode) { n.page = &page })
		}
		return err
	}, "read")
	p.logf("  %q", strings.ReplaceAll(data, strings.Repeat("\x00", 64), ""))
	return data, err
}

func (p *process) fsync(d *descriptor) error {
	return p.call(func() error {
		defer p.inode(d.node).names.lock()()
		p.request()
		return d.handle.Fsync()
	}, "fsync")
}

// sync is an fsync(2) of a directory.
func (p *process) sync() error { return p.call(func() error { return p.fs.Sync() }, "sync") }

// close sends FLUSH. RELEASE follows after it has returned.
func (p *process) close(d *descriptor) error {
	delay := time.Duration(p.rng.Int64N(int64(5 * time.Millisecond)))
	p.update(d.node, func(*inode) { p.proc.remove(func(x *descriptor) bool { return x == d }) })
	err := p.call(func() error {
		p.request()
		return d.handle.Flush(p.caller(), uint64(p.pid))
	}, "close")
	p.s.spawn(p.machine, func(kernel *process) {
		kernel.sleep(delay)
		_ = kernel.call(func() error { d.handle.Release(); return nil }, "RELEASE for %d", p.pid)
	})
	return err
}

// lock is flock(2) or fcntl(2). A process has one descriptor of a file, so its pid is the owner in both.
func (p *process) lock(d *descriptor, l vfs.Lock, wait bool) error {
	l.Owner, l.PID = uint64(p.pid), p.pid
	return p.call(func() error { return d.handle.Lock(p.request().Done(), l, wait) },
		"lock from %d, write %t, flock %t, wait %t", l.Start, l.Write, l.Flock, wait)
}

func (p *process) unlock(d *descriptor, l vfs.Lock) error {
	l.Owner, l.PID = uint64(p.pid), p.pid
	return p.call(func() error {
		p.request()
		return d.handle.Unlock(l)
	}, "unlock from %d", l.Start)
}
