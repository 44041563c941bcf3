package workload

import (
	"context"
	"fmt"
	"hash/crc64"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
)

const mirrorXattr = "user.step"

// mirrorInode is what a mirror must preserve of an inode.
type mirrorInode struct {
	id      uint64 // equal for the hard links of one file; it is not compared between trees
	dir     bool
	mode    uint32 // 0 for a symlink
	uid     uint32
	mtime   eggs.Time // of a file
	content uint64
	target  string
	xattr   string
}

// mirrorTree has inodes by their path in a volume. It is both a writer's model and the result of reading a tree.
type mirrorTree map[string]mirrorInode

func (t mirrorTree) paths() []string { return slices.Sorted(maps.Keys(t)) }

// sums returns a checksum for each top-level entry.
func (t mirrorTree) sums() map[string]uint64 {
	sums, firstName := map[string]uint64{}, map[uint64]string{}
	for _, p := range t.paths() {
		inode := t[p]
		if firstName[inode.id] == "" {
			firstName[inode.id] = p
		}
		first := firstName[inode.id]
		inode.id = 0
		top, _, _ := strings.Cut(p, "/")
		sums[top] = crc64.Update(sums[top], table, fmt.Appendf(nil, "%s %s %v\n", p, first, inode))
	}
	return sums
}

// read adds everything below dir, whose path is at.
func (t mirrorTree) read(ctx context.Context, c client.API, dir eggs.InodeID, at string) error {
	for page, err := range client.EntryPages(ctx, c, dir, 1000, true) {
		if err != nil {
			return err
		}
		for _, entry := range page {
			if err := t.add(ctx, c, entry.Attr, path.Join(at, entry.Name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// add adds an inode, and everything below it.
func (t mirrorTree) add(ctx context.Context, c client.API, a *client.Attr, at string) (err error) {
	inode := mirrorInode{
		id: uint64(a.ID), dir: a.ID.IsDir(), uid: a.UID, target: a.Symlink, xattr: string(a.Xattrs[mirrorXattr]),
	}
	switch {
	case inode.dir:
		inode.mode, err = a.Mode, t.read(ctx, c, a.ID, at)
	case inode.target == "":
		inode.mode, inode.mtime = a.Mode, a.Mtime
		inode.content, err = contentSum(ctx, c, a.ID)
	}
	t[at] = inode
	return err
}

func contentSum(ctx context.Context, c client.API, file eggs.InodeID) (uint64, error) {
	r, err := c.Open(ctx, file)
	if err != nil {
		return 0, err
	}
	defer r.Close()
	sum := crc64.New(table)
	_, err = io.Copy(sum, io.NewSectionReader(r, 0, r.Size()))
	return sum.Sum64(), err
}
