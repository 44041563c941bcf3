package past

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"eggsfs/eggs"
	"eggsfs/internal/lru/capacity"
	"eggsfs/internal/model/acl"
	"eggsfs/wire"
)

// Limits of a Checker.
const (
	// dirCacheTime is how long the permissions of a directory are reused. It is the kernel's default for the live tree.
	dirCacheTime = time.Second
	maxPastDirs  = 4096 // directories whose permissions are cached; about 300 bytes each, with earlier ones up to 30 KB
	maxDepth     = 2048 // of a path; concurrent moves can leave a cycle among cached parents
)

// Querier is what a Checker needs of a *client.Client.
type Querier interface {
	Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error)
}

// Checker decides who may use the tree of a past time. It is safe for concurrent use.
type Checker struct {
	client Querier
	root   eggs.InodeID // the directory at the mount point; as in the live tree, those above it are not checked
	noACL  bool
	dirs   *lru.Cache[eggs.InodeID, cachedDir]
}

// inode has the permissions that an inode has now.
type inode struct {
	acl.Grants
	id       eggs.InodeID
	uid      uint32
	parent   eggs.InodeID // of a directory, also if it is removed
	anchor   eggs.InodeID // of a file with hard links
	changed  eggs.Time    // until then it may have allowed less
	earlier  []*wire.EarlierAccess
	linkDirs []uint64 // of an anchor
}

type cachedDir struct {
	*inode // nil: it has been collected
	read   time.Time
}

// NewChecker returns the Checker of a mount of the directory root. With noACL only modes are checked.
func NewChecker(c Querier, root eggs.InodeID, noACL bool) *Checker {
	p := &Checker{client: c, root: root, noACL: noACL}
	p.dirs, _ = lru.New[eggs.InodeID, cachedDir](capacity.Of(maxPastDirs)) // the size is valid
	return p
}

// Place is a name in a directory at a past time.
type Place struct {
	At   eggs.Time
	Dir  eggs.InodeID
	Name string // empty: the directory itself
}

func (at Place) denied(reason string) error {
	cause := acl.Denial(reason)
	return &eggs.Error{Op: "fuse.checkPast", Inode: at.Dir, Name: at.Name, Kind: eggs.Permission, Err: cause}
}

const widened = "the user had no access at that time, its permissions are no longer known, or a directory has moved"

// CheckLookup follows a lookup that has found an inode of an owner, or the inode 0. It returns for how long the kernel
// may cache the name at most, which then serves every user.
func (p *Checker) CheckLookup(
	ctx context.Context, u acl.Credentials, at Place, found eggs.InodeID, owner uint32,
) (time.Duration, error) {
	path, known, err := p.path(ctx, at)
	unchanged := known && !slices.ContainsFunc(path, func(d *inode) bool { return d.changed > at.At })
	switch {
	case err != nil:
		return 0, err
	case unchanged && slices.ContainsFunc(path, (*inode).isPrivate): // it may be opened at any moment
		return dirCacheTime, nil
	case unchanged:
		return math.MaxInt64, nil
	case known && p.checkSearch(u, at, path) == nil:
		return 0, nil
	}
	mayList := u.UID == 0 || len(path) > 0 && path[0].uid == u.UID
	mayOpen := found != 0 && (owner == u.UID || found.IsDir()) // a directory may lead to the user's own files
	if !mayList && !mayOpen {
		return 0, at.denied(widened)
	}
	return 0, nil
}

// isPrivate reports whether a directory may deny some user to search it.
func (d *inode) isPrivate() bool { return d.Mode&0o011 != 0o011 || d.ACL != nil }

// CheckList precedes the listing of a directory.
func (p *Checker) CheckList(ctx context.Context, u acl.Credentials, at Place) error {
	if u.UID == 0 {
		return nil
	}
	path, known, err := p.path(ctx, at)
	switch {
	case err != nil || len(path) == 0 || path[0].uid == u.UID:
		return err
	case !known || p.deniedThen(u, path[0], at.At, acl.Read):
		return at.denied(widened)
	case !p.permits(u, path[0], acl.Read):
		return at.denied("the user may not read the directory now")
	}
	return p.checkSearch(u, at, path[1:])
}

// CheckSearch fails with Kind Permission unless a user may search a directory now, or owns it.
func (p *Checker) CheckSearch(ctx context.Context, u acl.Credentials, dir eggs.InodeID) error {
	if u.UID == 0 {
		return nil
	}
	d, err := p.dir(ctx, dir)
	if d == nil || d.uid == u.UID || p.permits(u, d, acl.Execute) {
		return err
	}
	return Place{Dir: dir}.denied("the user may not search the directory now")
}

// CheckOpen precedes the open of the version that a name had. want has rights of package acl.
func (p *Checker) CheckOpen(ctx context.Context, u acl.Credentials, at Place, id eggs.InodeID, want uint32) error {
	if u.UID == 0 {
		return nil
	}
	version, err := p.stat(ctx, id)
	switch {
	case err != nil:
		return err
	case version == nil:
		return eggs.Stale // it has been collected since the lookup
	case version.uid == u.UID:
		return nil
	}
	path, known, err := p.path(ctx, at)
	if err != nil {
		return err
	}
	if !known || p.deniedThen(u, version, at.At, want) {
		return at.denied(widened)
	}
	if err := p.checkSearch(u, at, path); err != nil {
		return err
	}
	successors, err := p.successors(ctx, u, at, version)
	for _, file := range append(successors, version) {
		if err == nil && !p.permits(u, file, want) {
			err = at.denied("the user has no access to the file now")
		}
	}
	return err
}

// checkSearch repeats the kernel's check of directories, which it has cached for up to a minute, and adds that of
// the past time.
func (p *Checker) checkSearch(u acl.Credentials, at Place, dirs []*inode) error {
	for _, d := range dirs {
		if !p.permits(u, d, acl.Execute) {
			return at.denied("the user may not search a directory above it now")
		}
		if p.deniedThen(u, d, at.At, acl.Execute) {
			return at.denied(widened)
		}
	}
	return nil
}

// path returns a place's directory and those above it. known: these were its path at that time, and their permissions
// of then are known. The path of a directory that has been collected is empty.
func (p *Checker) path(ctx context.Context, at Place) (path []*inode, known bool, err error) {
	for id := at.Dir; len(path) < maxDepth; {
		d, err := p.dir(ctx, id)
		if d == nil {
			return path, err == nil && len(path) == 0, err
		}
		path = append(path, d)
		if d.asOf(at.At) == nil {
			break
		}
		if id == p.root || d.parent == 0 {
			return path, true, nil
		}
		id = d.parent
	}
	return path, false, nil
}

func (p *Checker) dir(ctx context.Context, id eggs.InodeID) (*inode, error) {
	if d, ok := p.dirs.Get(id); ok && time.Since(d.read) < dirCacheTime {
		return d.inode, nil
	}
	now := time.Now()
	d, err := p.stat(ctx, id)
	if err == nil {
		p.dirs.Add(id, cachedDir{d, now})
	}
	return d, err
}

// stat returns an inode, or nil if it has been collected. The stub of a hard link stands for the current version.
func (p *Checker) stat(ctx context.Context, id eggs.InodeID) (*inode, error) {
	stat := &wire.Stat{Ids: []uint64{uint64(id)}, EarlierAccess: true}
	answer, err := p.client.Query(ctx, &wire.ShardQuery{
		Shard: uint32(id.Shard()), Query: &wire.ShardQuery_Stat{Stat: stat},
	})
	if found := answer.GetStat().GetAttrs(); err == nil && len(found) == 1 {
		return inodeOf(found[0]), nil
	}
	return nil, cmp.Or[error](err, eggs.E("fuse.checkPast", eggs.Corrupt, "the answer to Stat has another length"))
}

func inodeOf(a *wire.Attr) *inode {
	if a.GetId() == 0 {
		return nil
	}
	l := acl.Of(a.Xattrs, acl.StoredAccess)
	return &inode{
		Mode: l.Mode(a.Mode), GID: a.Gid, ACL: l, id: eggs.InodeID(a.Id), uid: a.Uid,
		parent: eggs.InodeID(cmp.Or(a.Owner, a.LastOwner)), anchor: eggs.InodeID(a.Anchor),
		changed: eggs.Time(cmp.Or(a.AccessChanged, a.Ctime)), earlier: a.EarlierAccess, linkDirs: a.LinkDirs,
	}
}

func (p *Checker) permits(u acl.Credentials, to *inode, want uint32) bool {
	g := to.Grants
	if p.noACL {
		g = g.WithoutACL()
	}
	return g.Permits(to.uid, u, want)
}

// asOf returns permissions that allow no more than the inode did at a time, or nil if none are known.
func (n *inode) asOf(t eggs.Time) *inode {
	if n.changed <= t {
		return n
	}
	for _, e := range slices.Backward(n.earlier) {
		if eggs.Time(e.Since) <= t {
			l, _ := acl.Parse(e.Acl) // it was validated when it was set
			return &inode{Mode: l.Mode(e.Mode), GID: e.Gid, ACL: l, uid: e.Uid}
		}
	}
	return nil
}

// deniedThen reports whether an inode whose permissions have changed since a time may have denied an access then.
func (p *Checker) deniedThen(u acl.Credentials, n *inode, t eggs.Time, want uint32) bool {
	then := n.asOf(t)
	return then != n && (then == nil || !p.permits(u, then, want))
}
