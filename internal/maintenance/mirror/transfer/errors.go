package transfer

import (
	"context"
	"errors"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/wire"
)

var errMismatch error = eggs.E("transfer.Create", eggs.Corrupt, "the content does not have the checksum of the source")

// unreadable marks the error of a file that a working source cannot read.
type unreadable struct{ error }

func (u unreadable) Unwrap() error { return u.error }

// IsUnreadable reports whether an error says that the source has lost a file's content. Other files are not affected.
func IsUnreadable(err error) bool { return errors.As(err, new(unreadable)) }

// isLoss reports whether the error of a read may concern only that file.
func isLoss(err error) bool {
	kind := eggs.KindOf(err)
	return kind == eggs.IO || kind == eggs.Corrupt || kind == eggs.NotExist
}

// isBadBase reports whether a transfer of the whole file may succeed where the use of the base has failed.
func isBadBase(err error) bool { return isLoss(err) && !IsUnreadable(err) }

// sourceError tells a lost file from an outage. A read fails with Kind IO in both cases, so disks that do not respond
// count as lost only while all nodes are up, and the file's snapshot can be read.
func (c *Content) sourceError(ctx context.Context, f *treesync.File, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if !isLoss(err) {
		return err
	}
	isDown := func(n *wire.RouteNode) bool { return !n.Alive }
	if errors.Is(err, eggs.Unavailable) && slices.ContainsFunc(c.cfg.Source.Routes().GetNodes(), isDown) {
		return &eggs.Error{Op: "transfer.Create", Kind: eggs.Unavailable, Err: err}
	}
	if _, err := f.View.Stat(ctx, f.Source.ID); err != nil {
		return err
	}
	return unreadable{err}
}
