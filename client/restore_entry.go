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
)

var (
	errNameReused = eggs.E("", eggs.Exist, "another directory has the name now")
	errCollected  = eggs.E("", eggs.NotExist, "it has been garbage-collected")
)

// Restore links a version again. The shard verifies the content and links it in one step, so the garbage collector gets
// it either before that or never. A file of another directory is copied, and shares its blocks.
func (d *versionDir) Restore(ctx context.Context, e undelete.Entry) (res undelete.Result, err error) {
	v, from := versionOf(e.Version), e.From.(*versionDir).id
	d.lastWalk.Store(nil)
	d.moved.expire(e.Attempt)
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
	isInUse := v.To == 0 || !v.Owned && !v.Shared
	switch {
	case from != d.id, isInUse && e.Copy:
		v.Shared = true
	case v.To == 0:
		return res, undelete.ErrStillNamed
	case isInUse:
		if v, err = d.moved.owner(ctx, d.c, from, v); err != nil {
			return res, err
		}
	}
	if e.DryRun {
		if present != nil && (!e.Replace || present.Target.IsDir() || v.Shared && v.Attr.Symlink != "") {
			return res, eggs.Exist
		}
		return res, nil
	}
	if err := d.loadPolicies(ctx); err != nil {
		return res, failIn("Undelete", d.id, v.Name, err)
	}
	if e.Replace {
		if v, err = d.c.limitAccess(ctx, d.id, v, e.Name); err != nil {
			return res, err
		}
	}
	return res, d.c.Undelete(ctx, d.id, v, e.Name, e.Replace)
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
	if err != nil || !d.copies || !isAlike {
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
	switch {
	case present != nil && present.Target == v.Target:
		return undelete.Result{WasThere: true, Dir: d.Dir(v.Target)}, nil
	case present != nil && (!present.Target.IsDir() || v.Name != e.Name):
		return res, eggs.Exist
	case v.To == 0:
		return res, undelete.ErrStillNamed
	case present != nil && !d.copies:
		if holds, err := d.c.keepsVersions(ctx, v); err != nil || holds || !v.Removed() {
			return res, cmp.Or[error](err, errNameReused)
		}
		fallthrough // an empty one exists, as it did then
	case present != nil && v.Removed():
		return undelete.Result{WasThere: true, Dir: d.Dir(present.Target)}, nil
	case !v.Removed():
		return res, d.moved.errorOf(ctx, d.c, from, v)
	case e.DryRun:
		return undelete.Result{Dir: &versionDir{versionTree: d.versionTree, id: v.Target, isVirtual: true}}, nil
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

// movedVersions finds the versions that have other names now. It remembers the directory that was searched last.
type movedVersions struct {
	mu       gate.Mutex // is held during a search, so that concurrent callers share it
	attempt  int
	owners   map[eggs.InodeID]Version // by inode: the last deleted versions in ownersOf
	ownersOf eggs.InodeID
	paths    map[eggs.InodeID]string // of the entries of pathsIn
	pathsIn  eggs.InodeID
}

// expire forgets what is known from another undelete.Entry.Attempt.
func (m *movedVersions) expire(attempt int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if attempt != m.attempt {
		m.attempt = attempt
		m.ownersOf, m.owners = 0, nil
		m.pathsIn, m.paths = 0, nil
	}
}

// owner finds the version that owns the content of one that was renamed or restored, and then deleted under its new
// name. So rotated log files are restored under their earlier names.
func (m *movedVersions) owner(ctx context.Context, c *Client, dir eggs.InodeID, v Version) (Version, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ownersOf != dir {
		m.ownersOf, m.owners = dir, map[eggs.InodeID]Version{}
		if err := c.Past(ctx, dir, func(versions []Version) error {
			for _, o := range versions {
				if o.To != 0 && o.Owned {
					m.owners[o.Target] = o
				}
			}
			return nil
		}); err != nil {
			return v, err
		}
	}
	o, ok := m.owners[v.Target]
	if !ok {
		return v, m.errorOfLocked(ctx, c, dir, v)
	}
	return o, nil
}

// errorOf returns the error of a version that was moved instead of removed. It names the new path if that is known; a
// file does not record its directory.
func (m *movedVersions) errorOf(ctx context.Context, c *Client, dir eggs.InodeID, v Version) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.errorOfLocked(ctx, c, dir, v)
}

// errorOfLocked is errorOf with mu held.
func (m *movedVersions) errorOfLocked(ctx context.Context, c *Client, dir eggs.InodeID, v Version) error {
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
