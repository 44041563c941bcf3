package raftshard

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/model/lease"
	"eggsfs/wire"
)

// unpin makes a change wait for the pins of the names that it changes, and of the directories whose mode, owner or ACL
// it changes.
func (c *leaseChange) unpin(all []*wire.Verb) {
	var pins []lease.Pin
	var dirs []uint64
	for _, t := range c.changed {
		if t.Name != "" {
			pins = append(pins, lease.PinOf(t.Inode, t.Name))
		} else if eggs.InodeID(t.Inode).IsDir() && changesPermissions(all, t.Inode, nil) {
			pins, dirs = append(pins, lease.PinOf(t.Inode, "")), append(dirs, t.Inode)
		}
	}
	c.Unpin(c.client, pins)
	if len(dirs) == 0 {
		return
	}
	view := c.s.group.Local()
	defer view.Close()
	for _, dir := range dirs { // chmod -R, chown -R and tar set much that stays the same
		if !changesPermissions(all, dir, attrOf(view, eggs.InodeID(dir))) {
			c.KeepsPermissions(dir)
		}
	}
}

// changesPermissions reports whether verbs may change the permissions of a directory. now is nil if they are unknown.
func changesPermissions(all []*wire.Verb, dir uint64, now *wire.Attr) bool {
	return slices.ContainsFunc(all, func(v *wire.Verb) bool {
		if xattr := v.GetSetXattr(); xattr.GetId() == dir {
			return acl.IsName(xattr.Name)
		}
		set := v.GetSetAttr()
		changes := func(bit, from, to uint32) bool { return set.Set&bit != 0 && (now == nil || from != to) }
		return set.GetId() == dir && (changes(setMode, now.GetMode(), set.Mode) ||
			changes(setUID, now.GetUid(), set.Uid) || changes(setGID, now.GetGid(), set.Gid))
	})
}
