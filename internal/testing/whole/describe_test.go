package whole

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
)

// description has the attributes of a directory and of everything below it, by path from that directory.
type description map[string]client.Attr

// describe reads the attributes of a tree. The name of a hard link has those of the file's version.
func describe(ctx context.Context, c client.API, root eggs.InodeID) (description, error) {
	a, err := c.Stat(ctx, root)
	if err != nil {
		return nil, err
	}
	d := description{"/": a}
	for next := []string{"/"}; len(next) > 0; next = next[1:] {
		for page, err := range client.EntryPages(ctx, c, d[next[0]].ID, 4, true) {
			if err != nil {
				return nil, err
			}
			for _, e := range page {
				p := path.Join(next[0], e.Name)
				if e.Attr == nil {
					return nil, fmt.Errorf("%s (%v) has no attributes", p, e.Target)
				}
				if d[p] = *e.Attr; e.Target.IsDir() {
					next = append(next, p)
				}
			}
		}
	}
	return d, nil
}

// preserved formats the attributes that a snapshot preserves.
func preserved(a client.Attr) string {
	return fmt.Sprintf("%v mode=%o owner=%d:%d size=%d links=%d mtime=%d ctime=%d xattrs=%q symlink=%q holes=%v %v",
		a.ID, a.Mode, a.UID, a.GID, a.Size, a.Links, a.Mtime, a.Ctime, a.Xattrs, a.Symlink, a.Holes, a.Special)
}

// equals returns an error for each path that differs.
func (d description) equals(want description) (err error) {
	both := maps.Clone(d)
	maps.Copy(both, want)
	for _, p := range slices.Sorted(maps.Keys(both)) {
		if got, want := preserved(d[p]), preserved(want[p]); got != want {
			err = errors.Join(err, fmt.Errorf("%s is\n\t%s, and should be\n\t%s", p, got, want))
		}
	}
	return err
}

func readFile(ctx context.Context, c client.API, id eggs.InodeID) ([]byte, error) {
	r, err := c.Open(ctx, id)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	data := make([]byte, r.Size())
	if _, err = r.ReadAt(data, 0); errors.Is(err, io.EOF) {
		err = nil
	}
	return data, err
}
