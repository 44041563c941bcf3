package treesync

import (
	"bytes"
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"strings"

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

// The S3 gateway keeps uploads and settings in entries with gatewayPrefix. It ends some extended attributes, such as
// the ETag, with a space and the id of the inode for which they hold.
const (
	gatewayPrefix = ".eggss3"
	gatewayXattrs = "user.s3."
)

// BelongsToGateway reports whether a path is, or is below, an entry that the S3 gateway keeps for itself.
func BelongsToGateway(path string) bool {
	return strings.HasPrefix(path, gatewayPrefix) || strings.Contains(path, "/"+gatewayPrefix)
}

// XattrsOfCopy returns the extended attributes that a copy of an inode should have.
func XattrsOfCopy(a *client.Attr, id eggs.InodeID) map[string][]byte {
	all := maps.Clone(a.Xattrs)
	for name, value := range a.Xattrs {
		switch {
		case strings.HasPrefix(name, fileattr.Prefix):
			delete(all, name)
		case strings.HasPrefix(name, gatewayXattrs):
			for _, bound := range []eggs.InodeID{a.ID, a.ContentID()} {
				if text, ok := strings.CutSuffix(string(value), " "+bound.String()); ok {
					all[name] = []byte(text + " " + id.String())
				}
			}
		}
	}
	return all
}

// hasAttrs reports whether an inode has the attributes of a copy of want. Access times do not count.
func hasAttrs(have, want *client.Attr) bool {
	return have.Mode == want.Mode && have.UID == want.UID && have.GID == want.GID && have.Mtime == want.Mtime &&
		maps.EqualFunc(XattrsOfCopy(have, have.ID), XattrsOfCopy(want, have.ID), bytes.Equal)
}

// setAttrs gives an inode the attributes of a copy of want. No step grants more access than have or want does.
func setAttrs(ctx context.Context, c *client.Client, have, want *client.Attr) error {
	old, xattrs := XattrsOfCopy(have, have.ID), XattrsOfCopy(want, have.ID)
	set := client.SetAttr{UID: &want.UID, GID: &want.GID, Mtime: &want.Mtime, Atime: &want.Atime}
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
