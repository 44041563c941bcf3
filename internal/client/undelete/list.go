package undelete

import (
	"context"
	"strings"

	"eggsfs/internal/client/history"
)

// Listed is a line of a listing.
type Listed struct {
	Path string
	In   Dir
	Version
}

// List calls f with the versions of a file. For a directory, even a removed one, it lists what had its name before, and
// the ended versions of its entries. With ended it lists no current version, and adds the end of the highest directory
// above the path that is gone. isDir tells that there may be subdirectories, which it does not read.
func List(ctx context.Context, t Tree, given string, ended bool, f func(Listed)) (isDir bool, _ error) {
	p, err := t.Resolve(ctx, given, 0)
	if err != nil {
		return false, err
	}
	in, versions, err := find(ctx, t, p, 0)
	var last Version
	if err == nil {
		last = versions[len(versions)-1]
	}
	var dir Dir
	if err != nil || last.Target.IsDir() || strings.HasSuffix(p, "/") {
		dir, _ = t.Existing(ctx, p) // its parent need not be readable
	}
	if err != nil && dir == nil {
		return false, err
	}
	if ended && err == nil {
		if top := in.top(); top != nil {
			f(Listed{top.path, top.parent.dir, top.version})
		}
	}
	for _, v := range versions {
		listed := dir == nil || v.Target != last.Target
		if ended {
			listed = v.To != 0
		}
		if listed {
			f(Listed{given, in.dir, v})
		}
	}
	if dir == nil && last.Target.IsDir() && last.State == history.Deleted {
		dir = in.dir.Enter(last, last.LastInstant())
	}
	if dir == nil {
		return false, nil
	}
	_, err = dir.History(ctx, func(versions []Version) error {
		for _, v := range versions {
			if v.State != history.Elsewhere || !isDraft(v) {
				f(Listed{Join(given, string(v.Name)), dir, v})
			}
		}
		return nil
	})
	return true, err
}
