package gateway

import (
	"context"
	"slices"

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

// leftovers are what a bucket without objects may contain.
type leftovers struct {
	uploads eggs.InodeID // its hidden directory; 0: there is none
	dirs    []dirName    // the empty ones that prune has kept, each after its parent
}

// leftoversOf fails with Kind NotEmpty if a bucket contains anything else.
func leftoversOf(ctx context.Context, c cluster, bucket eggs.InodeID) (l leftovers, err error) {
	for next := []eggs.InodeID{bucket}; len(next) > 0; next = next[1:] {
		for page, err := range client.EntryPages(ctx, c, next[0], 16, true) {
			if err != nil {
				return l, err
			}
			for _, e := range page {
				switch {
				case next[0] == bucket && e.Name == hidden && e.Target.IsDir():
					l.uploads = e.Target
				case !isPlainDir(e) || isReserved(e.Name) || len(l.dirs) == maxEmptyDirs:
					return l, eggs.NotEmpty
				default:
					l.dirs, next = append(l.dirs, dirName{next[0], e.Name}), append(next, e.Target)
				}
			}
		}
	}
	return l, nil
}

// removeDirs removes the empty directories. Kind NotEmpty or Conflict if one has got an entry or a setting since.
func (l leftovers) removeDirs(ctx context.Context, c cluster) error {
	for _, d := range slices.Backward(l.dirs) {
		if err := unlessGone(c.RmdirPlain(ctx, d.parent, d.name)); err != nil {
			return err
		}
	}
	return nil
}

// isPlainDir reports whether an entry is a directory that is not an object, and has no settings of its own.
// POSIX ACLs count as its permissions.
func isPlainDir(e client.Entry) bool {
	a := e.Attr
	return e.Target.IsDir() && a != nil && len(a.Xattrs) == len(posixACLs(a)) && a.Policies.SizeVT() == 0
}
