package gateway

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
)

// maxEmptyDirs is how many directories the deletion of a bucket removes, within an S3 client's timeout. A
// bucket with more is not empty.
const maxEmptyDirs = 1000

// dirName is a directory's entry in its parent.
type dirName struct {
	parent eggs.InodeID
	name   string
}

// emptyBucket removes the uploads of a bucket, and the empty directories that prune has kept. It fails with Kind
// NotEmpty, and removes nothing, if there is anything else.
func (g *Gateway) emptyBucket(ctx context.Context, name string, bucket eggs.InodeID) error {
	var found []dirName // each after its parent
	var uploads eggs.InodeID
	for next := []eggs.InodeID{bucket}; len(next) > 0; next = next[1:] {
		for page, err := range client.EntryPages(ctx, g.c, next[0], 16, true) {
			if err != nil {
				return err
			}
			for _, e := range page {
				switch {
				case next[0] == bucket && e.Name == hidden && e.Target.IsDir():
					uploads = e.Target
				case !isPlainDir(e) || isReserved(e.Name) || len(found) == maxEmptyDirs:
					return eggs.NotEmpty
				default:
					found, next = append(found, dirName{next[0], e.Name}), append(next, e.Target)
				}
			}
		}
	}
	if uploads != 0 {
		if err := g.removeUploads(ctx, name, bucket, uploads); err != nil {
			return err
		}
	}
	for i := len(found) - 1; i >= 0; i-- {
		if err := unlessGone(g.c.RmdirPlain(ctx, found[i].parent, found[i].name)); err != nil {
			return err
		}
	}
	return nil
}

// isPlainDir reports whether an entry is a directory that is not an object, and has no settings of its own.
func isPlainDir(e client.Entry) bool {
	return e.Target.IsDir() && e.Attr != nil && len(e.Attr.Xattrs) == 0 && e.Attr.Policies.SizeVT() == 0
}
