package gateway

import (
	"context"
	"errors"
	"fmt"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
)

// revisionAttr keeps the result of revisionOf for a version that is restored by a copy.
const revisionAttr = fileattr.S3Revision

// revisionOf returns what follows the time in the id of a version. It is empty unless a mount has rewritten the file
// while it had hard links. The key keeps its edge then, and the same id would let a client combine ranges of two
// contents. For rewritten see history.History.Rewritten.
func revisionOf(a *client.Attr, rewritten bool) string {
	if kept := valid(a, revisionAttr); len(kept) == idDigits {
		return kept
	}
	if !rewritten {
		return ""
	}
	return fmt.Sprintf("%0*x", idDigits, uint64(a.ContentID()))
}

// restoresByCopy reports whether deleting the latest version must copy the next one instead of restoring its file. That
// file may be an earlier version of one that still has other names, and mounts would take the two for the same.
func restoresByCopy(latest, next *version) bool {
	if latest.deleted() {
		return next.Changed
	}
	return latest.Anchor != 0 || next.Changed && latest.Attr.Ino() != next.Attr.Ino()
}

// checkLinkAgain repeats the check of a put's conditions after its upload. The shard only checks that the key is still
// the same hard link, whose contents a mount may have changed meanwhile. It returns an S3 error, or Kind Conflict if
// the key is gone.
func (g *Gateway) checkLinkAgain(ctx context.Context, dir eggs.InodeID, o *newObject) error {
	now, err := g.c.Lookup(ctx, dir, o.at.name)
	if errors.Is(err, eggs.NotExist) {
		return eggs.Conflict
	}
	if err == nil {
		_, err = o.conditions.check(now)
	}
	return err
}
