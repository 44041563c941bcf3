package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/model/fileattr"
)

const (
	// cachedDirs bounds the directories whose ids are remembered. It exceeds those of a batch.
	cachedDirs = 20_000
	// maxSpanBytes bounds the memory for a large file: a writer holds about four spans.
	maxSpanBytes = 32 << 20
)

// Cluster is a Target in a cluster.
type Cluster struct {
	Client *client.Client
	Path   string // for messages
	// The target is Name in Dir, or Dir itself if Name is "".
	Dir  eggs.InodeID
	Name string

	root    client.Attr
	marker  string
	resumed bool

	mu   sync.Mutex
	dirs map[manifest.Text]eggs.InodeID
}

// Begin implements Target.
func (c *Cluster) Begin(ctx context.Context, marker string) (resumed bool, err error) {
	c.marker = marker
	c.dirs = map[manifest.Text]eggs.InodeID{}
	if err := c.claim(ctx); err != nil {
		return false, fmt.Errorf("restore into %q: %w", c.Path, err)
	}
	return c.resumed, nil
}

func (c *Cluster) claim(ctx context.Context) (err error) {
	root := c.Dir
	if c.Name != "" {
		if root, err = c.mkdir(ctx, c.Dir, c.Name); err != nil {
			return err
		}
	}
	if c.root, err = c.Client.Stat(ctx, root); err != nil {
		return err
	}
	marker, err := c.Client.Lookup(ctx, root, c.marker)
	if err != nil && !errors.Is(err, eggs.NotExist) {
		return err
	}
	c.resumed = err == nil && marker.Target.IsDir() && c.root.UID == 0 && c.root.Mode == 0o700
	if c.resumed {
		return nil
	}
	for _, err := range client.Entries(ctx, c.Client, root) {
		return cmp.Or(err, errNotEmpty)
	}
	for name := range c.root.Xattrs {
		if acl.IsName(name) {
			if err := c.Client.RemoveXattr(ctx, root, name); err != nil {
				return err
			}
		}
	}
	if _, err := c.Client.SetAttr(ctx, root, client.SetAttr{UID: new(uint32), Mode: new(uint32(0o700))}); err != nil {
		return err
	}
	_, err = c.mkdir(ctx, root, c.marker)
	return err
}

// mkdir returns the directory that has a name, and creates a private one if there is none.
func (c *Cluster) mkdir(ctx context.Context, dir eggs.InodeID, name string) (eggs.InodeID, error) {
	made, err := c.Client.Mkdir(ctx, dir, name, client.CreateOptions{Mode: 0o700, NoInherit: true})
	if errors.Is(err, eggs.Exist) {
		return c.lookupDir(ctx, dir, name)
	}
	return made.ID, err
}

func (c *Cluster) lookupDir(ctx context.Context, dir eggs.InodeID, name string) (eggs.InodeID, error) {
	e, err := c.Client.Lookup(ctx, dir, name)
	if err == nil && !e.Target.IsDir() {
		err = &eggs.Error{Op: "target.Cluster", Inode: dir, Name: name, Kind: eggs.NotDir}
	}
	return e.Target, err
}

// dirAt returns the directory at a path. If that is not remembered, find gets it from its parent.
func (c *Cluster) dirAt(
	ctx context.Context, path manifest.Text, find func(context.Context, eggs.InodeID, string) (eggs.InodeID, error),
) (eggs.InodeID, error) {
	if path == "" {
		return c.root.ID, nil
	}
	c.mu.Lock()
	id := c.dirs[path]
	c.mu.Unlock()
	if id != 0 {
		return id, nil
	}
	dir, name, err := c.locate(ctx, path)
	if err == nil {
		id, err = find(ctx, dir, name)
	}
	if err != nil {
		return 0, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.dirs) >= cachedDirs {
		clear(c.dirs)
	}
	c.dirs[path] = id
	return id, nil
}

func (c *Cluster) locate(ctx context.Context, path manifest.Text) (dir eggs.InodeID, name string, err error) {
	parent, name := manifest.Split(path)
	dir, err = c.dirAt(ctx, parent, c.lookupDir)
	return dir, name, err
}

// refused turns an error that concerns only one entry into a Difference.
func refused(op string, err error) error {
	switch eggs.KindOf(err) {
	case eggs.Invalid, eggs.TooLarge, eggs.Version, eggs.Permission, eggs.NotExist, eggs.NameTooLong:
		return Difference(op + ": " + display.ErrorText(err))
	}
	return err
}

// Mkdir implements Target.
func (c *Cluster) Mkdir(ctx context.Context, e *manifest.Entry) error {
	id, err := c.dirAt(ctx, e.Path, c.mkdir)
	if err != nil {
		return err
	}
	return c.setPolicies(ctx, id, e)
}

// Has implements Target. A symlink gets its attributes after its name, so Create sets them again.
func (c *Cluster) Has(ctx context.Context, e *manifest.Entry) bool {
	dir, name, err := c.locate(ctx, e.Path)
	if err != nil || e.IsSymlink() {
		return false
	}
	found, err := c.Client.Lookup(ctx, dir, name)
	return err == nil && found.Attr != nil && found.Attr.Size == e.Size && int64(found.Attr.Mtime) == e.Mtime
}

func xattrsFor(e *manifest.Entry, id eggs.InodeID) map[string][]byte {
	xattrs := map[string][]byte{}
	for _, x := range e.Xattrs {
		if !strings.HasPrefix(string(x.Name), fileattr.Prefix) { // no run writes a hidden one
			xattrs[string(x.Name)] = x.Value
		}
	}
	return fileattr.Restamp(xattrs, fileattr.Inode(id), e.Subject())
}

// Create implements Target.
func (c *Cluster) Create(ctx context.Context, e *manifest.Entry, content io.Reader) error {
	dir, name, err := c.locate(ctx, e.Path)
	if err != nil {
		return err
	}
	o := client.CreateOptions{
		Mode: e.Permissions(), UID: e.UID, GID: e.GID, Mtime: eggs.Time(e.Mtime), Special: e.Special(),
		NoInherit: true, Unregistered: true, MaxSpan: maxSpanBytes,
	}
	if e.IsSymlink() {
		if err := c.vacate(ctx, dir, name); err != nil {
			return err
		}
		made, err := c.Client.Symlink(ctx, dir, name, string(e.Target), o)
		if err != nil {
			return refused("symlink", err)
		}
		return c.setAttrs(ctx, made.ID, e)
	}
	w, err := c.Client.CreateFile(ctx, dir, name, o)
	if err != nil {
		return refused("create", err)
	}
	if err := fill(w, content, e.Size); err != nil {
		w.Abort()
		return err
	}
	if len(e.Xattrs) > 0 {
		w.SetXattrs(xattrsFor(e, w.ID()))
	}
	w.SetAttr(client.SetAttr{Mode: &o.Mode, Mtime: &o.Mtime})
	_, err = w.Close(ctx)
	return refused("create", err)
}

// vacate frees a name that an interrupted restore may have created.
func (c *Cluster) vacate(ctx context.Context, dir eggs.InodeID, name string) error {
	if !c.resumed {
		return nil
	}
	if err := c.Client.Unlink(ctx, dir, name, 0); !errors.Is(err, eggs.NotExist) {
		return err
	}
	return nil
}

// setAttrs leaves a directory private if it cannot get its ACL.
func (c *Cluster) setAttrs(ctx context.Context, id eggs.InodeID, e *manifest.Entry) error {
	set := client.SetAttr{UID: &e.UID, GID: &e.GID, Mtime: new(eggs.Time(e.Mtime))}
	if !e.IsSymlink() {
		set.Mode = new(e.Permissions())
	}
	var all []error
	for name, value := range xattrsFor(e, id) {
		err := c.Client.SetXattr(ctx, id, name, value, false, false)
		if err != nil && name == acl.Access {
			set.Mode = nil
		}
		all = append(all, refused(fmt.Sprintf("set the attribute %q", name), err))
	}
	_, err := c.Client.SetAttr(ctx, id, set)
	return combine(append(all, err)...)
}

// Link implements Target.
func (c *Cluster) Link(ctx context.Context, from, to *manifest.Entry) error {
	fromDir, fromName, err := c.locate(ctx, from.Path)
	if err != nil {
		return err
	}
	dir, name, err := c.locate(ctx, to.Path)
	if err == nil {
		err = c.vacate(ctx, dir, name)
	}
	if err != nil {
		return err
	}
	file, err := c.Client.Link(ctx, fromDir, fromName, dir, name)
	if err != nil {
		return refused("link", err)
	}
	return c.setPolicies(ctx, file.Anchor, to)
}

// FinishDir implements Target.
func (c *Cluster) FinishDir(ctx context.Context, e *manifest.Entry) error {
	id, err := c.dirAt(ctx, e.Path, c.lookupDir)
	if err == nil && e.Path == "" {
		err = c.Client.Rmdir(ctx, id, c.marker)
	}
	if err != nil {
		return err
	}
	return combine(c.setLimits(ctx, id, e), c.setAttrs(ctx, id, e))
}
