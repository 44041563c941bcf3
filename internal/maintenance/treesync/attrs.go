package treesync

import (
	"bytes"
	"context"
	"hash/maphash"
	"maps"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
)

// namesOf returns the number of names of an inode.
func namesOf(a *client.Attr) uint64 {
	if a.ID.IsDir() {
		return 1
	}
	return max(a.Links, 1)
}

// scalars are the attributes that Diff compares, besides the extended ones.
type scalars struct {
	mode, uid, gid uint32
	mtime          eggs.Time
	names          uint64
}

func scalarsOf(a *client.Attr) scalars {
	s := scalars{a.Mode, a.UID, a.GID, a.Mtime, namesOf(a)}
	if a.ID.IsDir() {
		s.mtime = 0
	}
	return s
}

func sameAttrs(a, b *client.Attr) bool {
	return scalarsOf(a) == scalarsOf(b) && maps.EqualFunc(a.Xattrs, b.Xattrs, bytes.Equal)
}

var digestSeed = maphash.MakeSeed()

// digestOf hashes what sameAttrs compares.
func digestOf(a *client.Attr) uint64 {
	sum := maphash.Comparable(digestSeed, scalarsOf(a))
	for name, value := range a.Xattrs {
		sum += maphash.Comparable(digestSeed, [2]string{name, string(value)})
	}
	return sum
}

// xattrsFor returns the extended attributes that the inode id has as a copy of a.
func xattrsFor(a *client.Attr, id eggs.InodeID) map[string][]byte {
	return fileattr.OfCopy(a.Xattrs, a.ID, a.ContentID(), fileattr.Inode(id))
}

// hasAttrs reports whether an inode has the attributes of a copy of want. Access times do not count.
func hasAttrs(have, want *client.Attr) bool {
	return have.Mode == want.Mode && have.UID == want.UID && have.GID == want.GID && have.Mtime == want.Mtime &&
		maps.EqualFunc(xattrsFor(have, have.ID), xattrsFor(want, have.ID), bytes.Equal)
}

// timesOfCopy returns the change that gives a copy of a its times. A file counts as read now: a snapshot lacks the
// recorded reads, so with its access time a file that is in use would be purged.
func timesOfCopy(a *client.Attr) client.SetAttr {
	if a.ID.IsDir() {
		return client.SetAttr{Mtime: &a.Mtime, Atime: &a.Atime}
	}
	return client.SetAttr{Mtime: &a.Mtime, AtimeNow: true}
}

// setAttrs gives an inode the attributes of a copy of want. No step grants more access than have or want does.
func setAttrs(ctx context.Context, c *client.Client, have, want *client.Attr) error {
	old, xattrs := xattrsFor(have, have.ID), xattrsFor(want, have.ID)
	set := timesOfCopy(want)
	set.UID, set.GID = &want.UID, &want.GID
	if !bytes.Equal(old[client.AccessACL], xattrs[client.AccessACL]) {
		private := client.SetAttr{UID: &want.UID, GID: &want.GID, Mode: new(want.Mode & 0o700)}
		if _, err := c.SetAttr(ctx, have.ID, private); err != nil {
			return err
		}
	}
	for name, value := range old { // first, since space is limited
		if wanted, ok := xattrs[name]; ok && bytes.Equal(value, wanted) {
			delete(xattrs, name)
		} else if err := c.RemoveXattr(ctx, have.ID, name); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(xattrs)) {
		if err := c.SetXattr(ctx, have.ID, name, xattrs[name], false, false); err != nil {
			return err
		}
	}
	if have.ID.Kind() != eggs.KindSymlink || have.Mode != want.Mode {
		set.Mode = &want.Mode
	}
	_, err := c.SetAttr(ctx, have.ID, set)
	return err
}

// createOptions returns the first attributes of a copy. One that will get an ACL is private until then.
func createOptions(a *client.Attr) client.CreateOptions {
	o := client.CreateOptions{Mode: a.Mode, UID: a.UID, GID: a.GID, Special: a.Special, NoInherit: true}
	if a.Xattrs[client.AccessACL] != nil {
		o.Mode &= 0o7700
	}
	return o
}
