package client

import (
	"cmp"
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/client/undelete"
)

// Restore holds the options of Client.Restore.
type Restore struct {
	// At is the time to restore, or that of an unfinished file. 0 means the last deleted version, or of a file that
	// exists the one from before its last writer opened it.
	At eggs.Time
	// Recursive restores what was below the path at At. Without At it undoes one event, which is what one program has
	// deleted, overwritten or moved without a pause: that of the time Removal, or else the last deletion.
	Recursive bool
	Removal   eggs.Time
	// Replace replaces existing files, which become earlier versions; no permission is extended. With Recursive it
	// needs At or Removal.
	Replace bool
	As      string // under this name instead, in the same directory
	DryRun  bool   // change nothing, and report what would be done

	// Each is called for each entry that was restored, and with an error for each that was not.
	Each func(path string, v Version, err error)
}

// Restore restores a file or directory, along with its removed ancestors and, if Recursive is set, its subtree. Each
// entry is restored atomically. Restore fails if the path itself cannot be restored, or if the cluster does not
// respond. Failures below the path are reported to Each. Without Each, it returns the first one after the rest is done.
//
// A journal, such as db-wal, is restored only with its file's version of the same instant, or if the path
// names it. A file is not restored beside a journal of another time: Kind InUse.
func (c *Client) Restore(ctx context.Context, at string, o Restore) error {
	failedAt := at
	var unreported error
	_, err := undelete.Restore(ctx, c.VersionTree(), at, undelete.Options{
		At: o.At, Removal: o.Removal, As: o.As, Recursive: o.Recursive, Replace: o.Replace, DryRun: o.DryRun,
		Each: func(x undelete.Outcome) {
			if x.Err != nil && !x.Below {
				failedAt = x.Source
			}
			switch {
			case x.LeftOut:
			case o.Each != nil:
				o.Each(x.Source, versionOf(x.Version), x.Err)
			case unreported == nil:
				unreported = fail("Restore", 0, x.Source, x.Err)
			}
		},
	})
	return cmp.Or(fail("Restore", 0, failedAt, err), unreported)
}
