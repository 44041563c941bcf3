package vfs

import (
	"context"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/errkind"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/model/setid"
)

// sealPause is the pause before a change of a sealed version is repeated. A seal lasts for four commits.
const sealPause = 5 * time.Millisecond

var errReplaced = eggs.E("fuse.setattr", eggs.Stale, "the file has been replaced")

// attrChange changes attributes of one version.
type attrChange struct {
	apply func(version eggs.InodeID, condition *client.IfCurrent) error
	// byOwner: the kernel has allowed it because of the file's owner. Otherwise all permissions may have counted.
	byOwner bool
	// onlyTimes: it describes content, and so does not follow the overwrite of a write-once file without hard links.
	onlyTimes bool
}

// changePublished changes the attributes of the file whose version id a node shows.
func (fs *FS) changePublished(node, id eggs.InodeID, change attrChange) error {
	if node.Kind() != eggs.KindFile {
		return change.apply(id, nil)
	}
	current, err := fs.changeCurrent(node, id, change)
	if err != nil {
		return err
	}
	if current != id { // for the descriptors that still show it; the file itself has the change
		_ = change.apply(id, nil)
	}
	return fs.forEachVersion(node, current, change)
}

// changeCurrent applies a change to the last successor of the version id, and returns that.
func (fs *FS) changeCurrent(node, id eggs.InodeID, change attrChange) (eggs.InodeID, error) {
	var former eggs.InodeID
	var start time.Time
	for waited := time.Duration(0); waited < maxLinkWait; waited += min(time.Since(start), time.Second) {
		start = time.Now()
		err := change.apply(id, &client.IfCurrent{FormerSuccessor: uint64(former)})
		if eggs.KindOf(err) != eggs.Conflict {
			return id, err
		}
		next, sealed, err := fs.client.Successor(fs.ctx, id)
		if err != nil {
			return id, err
		}
		if (sealed || next == 0) && !backoff.Sleep(fs.ctx, sealPause) {
			break
		}
		if next == 0 {
			continue
		}
		old, err := fs.client.Stat(fs.ctx, id)
		if err != nil {
			return id, err
		}
		at, _ := fs.names.get(node)
		switch a, err := fs.currentVersion(fs.ctx, homeOf(&old, at), id, &old); {
		case err != nil:
			return id, err
		case change.onlyTimes && (a == nil || a.First == 0 && a.Anchor == 0):
			former = next
		case a == nil || !change.isAllowed(&old, a):
			return id, errReplaced
		case a.ID == id: // it has been restored
			former = next
		default:
			id = a.ID
		}
	}
	return id, eggs.E("fuse.setattr", eggs.Timeout, "the file is still being replaced")
}

// isAllowed reports whether the kernel's permission check of the version old is valid for the current one. The node of
// an overwritten write-once version keeps its permissions, which must give no rights to the file.
func (c attrChange) isAllowed(old, current *client.Attr) bool {
	if nodeOf(old) == nodeOf(current) {
		return true
	}
	return old.UID == current.UID && (c.byOwner || !grantsMore(old, current))
}

// currentVersion returns the newest version of a file, or nil if it is not found. id and known are of earlier versions,
// and at is its last known name, if any.
func (fs *FS) currentVersion(ctx context.Context, at dentry, id eggs.InodeID, known *client.Attr) (
	*client.Attr, error,
) {
	if at != (dentry{}) {
		e, err := fs.entryAt(ctx, at)
		if err != nil {
			return nil, err
		}
		if e.Attr != nil && (at.inAnchor() || areVersions(e.Attr, known)) {
			return e.Attr, nil
		}
	}
	for range maxConflicts {
		next, _, err := fs.client.Successor(ctx, id)
		if err != nil {
			return nil, err
		}
		if next == 0 {
			a, err := fs.client.Stat(ctx, id)
			if err != nil || a.Transient {
				return nil, errkind.IgnoreNotExist(err)
			}
			return &a, nil
		}
		id = next
	}
	return nil, nil
}

// setPublishedAttr changes attributes of a node, and returns those of its version id unless that is gone.
func (fs *FS) setPublishedAttr(uid uint32, node, id eggs.InodeID, s client.SetAttr) (a client.Attr, err error) {
	apply := func(version eggs.InodeID, condition *client.IfCurrent) error {
		s := s
		if version != id && s.Mode != nil { // these bits were meant for other content
			s.Mode = new(setid.Clear(*s.Mode))
		}
		s.IfCurrent = condition
		now, err := fs.client.SetAttr(forUser(fs.ctx, uid), version, s)
		if err == nil && (version == id || a.ID == 0) {
			a = now
		}
		return err
	}
	onlyTimes := s.Mode == nil && s.UID == nil && s.GID == nil
	err = fs.changePublished(node, id, attrChange{apply: apply, byOwner: true, onlyTimes: onlyTimes})
	return a, err
}

func (fs *FS) setPublishedXattr(node, id eggs.InodeID, name string, value []byte, create, replace bool) error {
	if err := fs.checkChangeableXattr(node, id, name, value); err != nil {
		return err
	}
	return fs.changePublishedXattr(node, id, &client.XattrChange{
		Name: name, Value: value, Create: create, Replace: replace,
		Remove: acl.IsName(name) && len(value) == 0, // which works on any cluster
	})
}

func (fs *FS) changePublishedXattr(node, id eggs.InodeID, change *client.XattrChange) error {
	apply := func(version eggs.InodeID, condition *client.IfCurrent) error {
		change.IfCurrent = condition
		return fs.client.ChangeXattr(fs.ctx, version, change)
	}
	return fs.changePublished(node, id, attrChange{apply: apply, byOwner: change.Name == client.AccessACL})
}
