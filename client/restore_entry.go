package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"path"

	"eggsfs/eggs"
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/errkind"
	"eggsfs/internal/gate"
	"eggsfs/internal/model/fileattr"
	"eggsfs/wire"
)

var errCollected = eggs.E("", eggs.NotExist, "it has been garbage-collected")

// Restore links a version again. The shard verifies the content and links it in one step, so the garbage collector gets
// it either before that or never. A file of another directory or with another name is copied, and shares its blocks.
func (d *versionDir) Restore(ctx context.Context, e undelete.Entry) (res undelete.Result, err error) {
	v, from := versionOf(e.Version), e.From.(*versionDir).id
	d.lastWalk.Store(nil)
	var present *Entry
	mayBeTaken := e.Version.NameTaken || v.To == 0 || v.Name != e.Name || from != d.id || v.Target.IsDir()
	if mayBeTaken && !d.isVirtual {
		found, err := d.c.direct.lookupName(ctx, d.id, e.Name)
		if errkind.IgnoreNotExist(err) != nil {
			return res, err
		}
		if err == nil {
			present = &found
		}
	}
	if v.Target.IsDir() {
		return d.restoreDir(ctx, e, from, present)
	}
	if v.Attr == nil {
		return res, errCollected
	}
	res.Size = v.Attr.Size
	if res.WasThere, err = d.hasVersion(ctx, present, v); err != nil || res.WasThere {
		return res, err
	}
	isFree := v.To != 0 && v.Owned && from == d.id
	v.Shared = v.Shared || !isFree
	switch {
	case present != nil && !e.Replace:
		return res, eggs.Exist
	case present != nil && present.Target.IsDir():
		return res, eggs.IsDir
	case e.DryRun:
		return res, nil
	}
	if err := d.loadPolicies(ctx); err != nil {
		return res, failIn("Undelete", d.id, v.Name, err)
	}
	if first, ok := e.LinkTo.(restoredFile); ok {
		res.IsLinked = d.link(ctx, first, e.Name, present) == nil // otherwise the copy meets any error that matters
	}
	if res.IsLinked {
		return res, nil
	}
	if e.Replace {
		if v, err = d.c.limitAccess(ctx, d.id, v, e.Name); err != nil {
			return res, err
		}
	}
	if err := d.c.Undelete(ctx, d.id, v, e.Name, e.Replace); err != nil || v.Anchor == 0 {
		return res, err
	}
	restored, _ := d.c.direct.lookupName(ctx, d.id, e.Name) // without it, the other names return as copies
	res.File = restoredFile{d.id, e.Name, restored.Target}
	return res, nil
}

// restoredFile is an undelete.Result.File.
type restoredFile struct {
	dir  eggs.InodeID
	name string
	id   eggs.InodeID
}

// link makes a name a hard link of a restored file. replaced has the name now, or is nil. It fails with Kind Conflict
// if the file has changed since, or grants more than the replaced one.
func (d *versionDir) link(ctx context.Context, to restoredFile, name string, replaced *Entry) error {
	first, err := d.c.direct.lookup(ctx, to.dir, to.name)
	if err != nil {
		return err
	}
	if first.Attr.ID != to.id {
		return eggs.Conflict
	}
	if replaced != nil && replaced.Target.Kind() == eggs.KindFile {
		a, err := d.c.direct.stat(ctx, replaced.Target)
		if err != nil || !grantsOf(first.Attr).Within(grantsOf(&a)) {
			return cmp.Or[error](err, eggs.Conflict)
		}
	}
	return d.c.createOver(ctx, d.id, name, replaced != nil, func(name string) error {
		_, err := d.c.Link(ctx, to.dir, to.name, d.id, name)
		return err
	})
}

// loadPolicies caches the directory's policies, which each new entry needs for its quotas. Concurrent callers share the
// requests.
func (d *versionDir) loadPolicies(ctx context.Context) error {
	_, err, _ := d.policies.Do("", func() (any, error) {
		_, err := d.c.effective(ctx, d.id)
		return nil, err
	})
	return err
}

// hasVersion reports whether an entry, which may be nil, is a file's version or a copy of it.
func (d *versionDir) hasVersion(ctx context.Context, present *Entry, v Version) (bool, error) {
	if present == nil || present.Target == v.Target && !v.Shared {
		return present != nil, nil
	}
	a, err := d.c.direct.stat(ctx, present.Target)
	isAlike := looksAlike(&a, v.Attr) && a.Symlink == v.Attr.Symlink && a.Special == v.Attr.Special
	if err != nil || !isAlike {
		return false, errkind.IgnoreNotExist(err)
	}
	if a.ID.Kind() != eggs.KindFile {
		return true, nil
	}
	// Size and time prove nothing, since programs set times. A copy that cannot be read is none.
	want, wantErr := d.c.digest(ctx, v.Attr)
	got, gotErr := d.c.digest(ctx, &a)
	return wantErr == nil && gotErr == nil && bytes.Equal(want, got), nil
}

func (c *Client) digest(ctx context.Context, a *Attr) ([]byte, error) {
	r, err := c.OpenNoAtime(ctx, a.ID)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	h := sha256.New()
	_, err = io.Copy(h, io.NewSectionReader(r, 0, a.Size))
	return h.Sum(nil), err
}

// restoreDir is Restore for a directory of from. present has the name, or is nil.
func (d *versionDir) restoreDir(ctx context.Context, e undelete.Entry, from eggs.InodeID, present *Entry) (
	res undelete.Result, err error,
) {
	v := versionOf(e.Version)
	wasMoved := v.Attr != nil && (d.isCopy || !v.removedHere(from)) // its history belongs to its last path
	needsCopy := v.To == 0 || wasMoved
	switch {
	case present != nil:
		return d.mergeDir(ctx, v, e.Name, present.Target)
	case needsCopy && v.Attr != nil && v.Attr.IsVolume(): // its files cannot be shared with another volume
		return res, d.moved.errorOf(ctx, d.c, from, v)
	case e.DryRun:
		return undelete.Result{Dir: &versionDir{versionTree: d.versionTree, id: v.Target, isVirtual: true}}, nil
	case needsCopy:
		return d.copyDir(ctx, v.Target, e.Name)
	}
	id := v.Target
	if v.Attr != nil {
		if err = d.loadPolicies(ctx); err == nil {
			err = d.c.resurrectRemoved(ctx, v.Attr, d.id, e.Name)
		}
		err = failIn("ResurrectDir", d.id, e.Name, err)
	}
	// A directory is retained as long as anything in it is. So this one was empty, and only its name is left.
	if v.Attr == nil || errors.Is(err, eggs.NotExist) {
		var a Attr
		a, err = d.c.Mkdir(ctx, d.id, e.Name, CreateOptions{Mode: 0o755})
		id = a.ID
	}
	if err != nil {
		return res, err
	}
	return undelete.Result{Dir: d.Dir(id)}, nil
}

// mergeDir is restoreDir for a name that is in use. Another name than that of the version must lead to a directory that
// an interrupted restore may have left, which grants no more.
func (d *versionDir) mergeDir(ctx context.Context, v Version, name string, present eggs.InodeID) (
	res undelete.Result, err error,
) {
	if !present.IsDir() {
		return res, eggs.Exist
	}
	if name != v.Name && present != v.Target {
		both, err := d.c.StatMany(ctx, []eggs.InodeID{present, v.Target})
		if err != nil || !grantsOf(&both[0]).Within(grantsOf(&both[1])) {
			return res, cmp.Or[error](err, eggs.Exist)
		}
	}
	return undelete.Result{WasThere: true, Dir: d.Dir(present)}, nil
}

// copyDir creates an empty directory with the owner, attributes and policies of one that has or had another path. It
// is private until it has its ACL.
func (d *versionDir) copyDir(ctx context.Context, source eggs.InodeID, name string) (res undelete.Result, err error) {
	like, err := d.c.direct.stat(ctx, source)
	if err != nil {
		return res, err
	}
	a, err := d.c.Mkdir(ctx, d.id, name, CreateOptions{Mode: 0o700, UID: like.UID, GID: like.GID, NoInherit: true})
	if err != nil {
		return res, err
	}
	for name, value := range fileattr.OfCopy(like.Xattrs, like.ID, like.ID, fileattr.Inode(a.ID)) {
		if err := d.c.SetXattr(ctx, a.ID, name, value, false, false); err != nil {
			return res, err
		}
	}
	if _, err := d.c.SetAttr(ctx, a.ID, SetAttr{Mode: &like.Mode}); err != nil {
		return res, err
	}
	if like.Policies.SizeVT() > 0 {
		err = d.c.SetPolicy(ctx, a.ID, like.Policies, 0)
	}
	if eggs.KindOf(err) == eggs.Permission { // some tags need the cluster key
		res.Lacks = "its policies, except the tag files"
		err = d.c.SetPolicy(ctx, a.ID, &wire.Policies{Files: like.Policies.Files}, 0)
	}
	if err == nil {
		res.Dir = &versionDir{versionTree: d.versionTree, id: a.ID, isCopy: true}
	}
	return res, err
}

// movedVersions finds the versions that have other names now. It remembers the directory that was searched last.
type movedVersions struct {
	mu      gate.Mutex              // is held during a search, so that concurrent callers share it
	paths   map[eggs.InodeID]string // of the entries of pathsIn
	pathsIn eggs.InodeID
}

// errorOf returns the error of a version that was moved instead of removed. It names the new path if that is known; a
// file does not record its directory.
func (m *movedVersions) errorOf(ctx context.Context, c *Client, dir eggs.InodeID, v Version) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	in := dir
	if v.Attr != nil && v.Target.IsDir() {
		in = v.Attr.Owner
	}
	if m.pathsIn != in {
		paths, err := c.pathsIn(ctx, in)
		if fatal(err) != nil {
			return err
		}
		m.pathsIn, m.paths = in, paths
	}
	at := m.paths[v.Target]
	switch {
	case in == dir && path.Base(at) == v.Name:
		return undelete.ErrStillNamed
	case at != "":
		return eggs.E("", eggs.Conflict, "it is there under another name: "+at)
	}
	return eggs.E("", eggs.Conflict, "it was moved to another directory: look for it there")
}
