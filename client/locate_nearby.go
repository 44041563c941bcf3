package client

import (
	"cmp"
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/errkind"
)

// Bounds of searchNearby. Each takes about a second.
const (
	maxSearchedNames = 1 << 16
	maxSearchedDirs  = 256
)

// searchNearby finds a file that no record leads to: the versions that the caller knows have been collected, the client
// that has moved it died before its second request, or a node of 0.10 has answered. It searches dir, and then the
// directories around it in the same volume, the nearest first.
func (c *Client) searchNearby(ctx context.Context, dir eggs.InodeID, isVersion func(*Attr) bool) (Location, error) {
	dirs, names := []eggs.InodeID{dir}, 0
	add := func(id eggs.InodeID) {
		if id.IsDir() && len(dirs) < maxSearchedDirs && !slices.Contains(dirs, id) {
			dirs = append(dirs, id)
		}
	}
	for i := 0; i < len(dirs); i++ {
		for page, err := range EntryPages(ctx, c, dirs[i], entriesPage, true) {
			if errkind.IgnoreNotExist(err) != nil {
				return Location{}, err
			}
			for _, e := range page {
				if e.Attr != nil && isVersion(e.Attr) {
					return Location{Dir: dirs[i], Name: e.Name, Attr: e.Attr}, nil
				}
				if e.Attr == nil || !e.Attr.IsVolume() {
					add(e.Target)
				}
			}
			if names += len(page); names >= maxSearchedNames {
				return Location{}, nil
			}
		}
		a, err := c.Stat(ctx, dirs[i])
		if errkind.IgnoreNotExist(err) != nil {
			return Location{}, err
		}
		if !a.IsVolume() {
			add(cmp.Or(a.Owner, a.LastOwner))
		}
	}
	return Location{}, nil
}
