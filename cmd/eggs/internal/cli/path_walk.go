package cli

// This file follows local paths name by name. On a mount it asks the cluster for each name, because the kernel caches
// the names of directories: what it finds may have been renamed or removed since.

import (
	"context"
	"os"
	"path"
	"strings"

	"golang.org/x/sys/unix"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/cmd/eggs/internal/keyless"
	"eggsfs/cmd/eggs/internal/mountpath"
	"eggsfs/cmd/eggs/internal/nodeaddr"
	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
)

// maxSymlinks are followed in one path, as by the kernel.
const maxSymlinks = 40

// Resolver finds the paths of this machine's mounts in a cluster.
type Resolver struct {
	table mountpath.Table
	// open returns a client, and the addresses by which it was reached. It is called when a path first enters a mount.
	open func() (*client.Client, []string, error)

	Client *client.Client
	Own    nodeaddr.Cluster
	found  map[nameIn]found
}

// localDir is a directory that a local path leads to.
type localDir struct {
	local string       // its path on this machine
	id    eggs.InodeID // 0 unless it is in the present tree of the cluster, and on a writable mount
	path  string       // in the cluster

	mountpoint string
	top        string // the cluster's path of the highest directory that both the mount and the key reach
	localTop   string // the same directory on this machine
}

// nameIn is a name in a directory. Without a directory, it is "." or "/".
type nameIn struct {
	dir  *localDir
	name string
}

// found is what a name leads to. It is empty for a file, and for a name that does not exist.
type found struct {
	dir     *localDir
	symlink string
}

func (r *Resolver) connect() error {
	if r.Client != nil {
		return nil
	}
	c, seeds, err := r.open()
	if err == nil {
		r.Client, r.Own = c, nodeaddr.ClusterOf(c.Routes(), seeds)
	}
	return err
}

func (r *Resolver) close() {
	if r.Client != nil {
		r.Client.Close()
	}
}

// start returns the directory in which a path begins.
func (r *Resolver) start(ctx context.Context, p string) (*localDir, error) {
	name := "."
	if path.IsAbs(p) {
		name = "/"
	}
	f, err := r.lookup(ctx, nil, name)
	return f.dir, err
}

// follow returns the directory that a path leads to from dir, or nil if there is none. It follows all symlinks, and
// adds them to links.
func (r *Resolver) follow(ctx context.Context, dir *localDir, p string, links *int) (_ *localDir, err error) {
	if path.IsAbs(p) {
		if dir, err = r.start(ctx, p); err != nil {
			return nil, err
		}
	}
	for name := range strings.SplitSeq(p, "/") {
		f, err := r.lookup(ctx, dir, name)
		if f.symlink != "" && *links < maxSymlinks {
			*links++
			f.dir, err = r.follow(ctx, dir, f.symlink, links)
		}
		if f.dir == nil {
			return nil, err
		}
		dir = f.dir
	}
	return dir, nil
}

// lookup remembers its results, since a shell pattern can yield thousands of paths in one directory.
func (r *Resolver) lookup(ctx context.Context, dir *localDir, name string) (f found, err error) {
	f, known := r.found[nameIn{dir, name}]
	switch {
	case known:
		return f, nil
	case dir == nil:
		f.dir, err = r.locate(ctx, name, false)
	case name == "" || name == ".":
		f.dir = dir
	case dir.id == 0:
		f, err = r.lookupLocal(ctx, dir, name)
	case name == ".." && dir.path == dir.top:
		f.dir, err = r.locate(ctx, path.Dir(dir.localTop), false)
	default:
		f, err = r.lookupInCluster(ctx, dir, name)
	}
	if err != nil {
		return found{}, err
	}
	if r.found == nil {
		r.found = map[nameIn]found{}
	}
	r.found[nameIn{dir, name}] = f
	return f, nil
}

func (r *Resolver) lookupLocal(ctx context.Context, dir *localDir, name string) (f found, err error) {
	local := fspath.Join(dir.local, name)
	if target, err := os.Readlink(local); err == nil {
		return found{symlink: target}, nil
	}
	if directoryInode(local) != 0 {
		f.dir, err = r.locate(ctx, local, name != "..")
	}
	return f, err
}

func (r *Resolver) lookupInCluster(ctx context.Context, dir *localDir, name string) (f found, err error) {
	next := *dir
	next.path = path.Join(dir.path, name)
	var a client.Attr
	if name == ".." {
		a, err = r.parentOf(ctx, dir)
	} else if e, failed := r.Client.Lookup(ctx, dir.id, name); failed == nil {
		a = *e.Attr
	} else {
		err = failed
	}
	switch {
	case err != nil && !PathKinds[eggs.KindOf(err)]: // the command reports the others
		return found{}, ErrorAt(next.path, err)
	case err != nil && name == fileattr.SnapshotDir: // only mounts have it
		return found{dir: &localDir{local: fspath.Join(dir.local, name)}}, nil
	case err != nil || !a.ID.IsDir():
		return found{symlink: a.Symlink}, nil
	}
	next.id, next.local = a.ID, fspath.Join(dir.local, name)
	if IsAtOrBelow(next.path, next.top) { // the working directory may have been moved out of the mount
		next.local = path.Join(next.localTop, strings.TrimPrefix(next.path, next.top))
		if at, _ := r.table.Locate(next.local); at.Mountpoint != next.mountpoint { // another mount hides it
			f.dir, err = r.locate(ctx, next.local, true)
			return f, err
		}
	}
	return found{dir: &next}, nil
}

// parentOf returns the parent of a directory in the cluster, without resolving its path again. Only the ID is set.
func (r *Resolver) parentOf(ctx context.Context, dir *localDir) (client.Attr, error) {
	if dir.id == r.Client.Root() {
		return client.Attr{ID: dir.id}, nil
	}
	a, err := r.Client.Stat(ctx, dir.id)
	return client.Attr{ID: a.Owner}, err
}

// locate finds a local directory in the cluster by its inode. If the kernel has found that by a name, this holds only
// for the root of a mount or of the key, whose names the cluster can't be asked for.
func (r *Resolver) locate(ctx context.Context, local string, byName bool) (*localDir, error) {
	dir := &localDir{local: local}
	at, _, onMount := keyless.Locate(r.table, local)
	if !onMount {
		return dir, nil
	}
	if err := r.connect(); err != nil {
		return nil, err
	}
	inode := directoryInode(local)
	isRoot := at.Below == "/" || inode == r.Client.Root().Ino()
	mayBeOutdated := byName && !isRoot
	if at.ReadOnly || !r.Own.Includes(strings.Split(at.Addresses, ",")) || mayBeOutdated {
		return dir, nil
	}
	p, ok := r.pathOf(ctx, path.Join(at.Base, at.Below), inode)
	if !ok {
		return dir, nil
	}
	dir.id, _ = DirectoryOf(inode)
	dir.path, dir.mountpoint, dir.localTop = p, at.Mountpoint, at.Mountpoint
	if dir.top, ok = r.pathOf(ctx, at.Base, directoryInode(at.Mountpoint)); !ok { // the key is confined to less
		up := strings.Repeat("../", strings.Count(strings.TrimSuffix(p, "/"), "/"))
		dir.top, dir.localTop = "/", path.Join(at.Mountpoint, at.Below, up)
	}
	return dir, nil
}

// pathOf returns the present path of the directory that has an inode number, without symlinks. It tries guess first.
func (r *Resolver) pathOf(ctx context.Context, guess string, inode uint64) (string, bool) {
	p, ok := mountedBase(ctx, r.Client, mountpath.Location{Base: guess, BaseInode: inode})
	if !ok {
		return "", false
	}
	name, err := eggsfs.New(r.Client).WithContext(ctx).EvalSymlinks(p)
	return path.Join("/", name), err == nil
}

// directoryInode returns the inode number of the directory that the kernel finds at a path, or 0.
func directoryInode(p string) uint64 {
	var st unix.Stat_t
	if unix.Stat(p, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFDIR {
		return 0
	}
	return st.Ino
}
