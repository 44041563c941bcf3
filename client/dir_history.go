package client

import (
	"context"
	"errors"
	"math"

	"eggsfs/eggs"
	"eggsfs/internal/errkind"
	"eggsfs/wire"
)

// historyBatch is how many names of a history share one request for their anchors.
const historyBatch = 500

var errScanPaused = errors.New("enough entries were read")

// historyScan merges the past names of a directory with its current hard links, in the order of Cursor. A linked file
// changes in its anchor, so the directory's edges do not show that.
type historyScan struct {
	c   *Client
	dir eggs.InodeID
	f   func([]Version) error

	pagesLeft int
	scanned   uint64      // the current entries up to this hash were read
	links     []Entry     // of those, not yet in batch
	batch     [][]Version // the edges of names; only one, without an end, for a name that has no past
}

// HistoryAfter is PastAfter with the versions of linked files, as Versions has them. It reads at most maxPages of
// current entries. If that was not all, it has covered the hashes up to next, which is 0 otherwise.
func (c *Client) HistoryAfter(
	ctx context.Context, dir eggs.InodeID, after uint64, limit uint32, maxPages int, f func([]Version) error,
) (next uint64, err error) {
	s := &historyScan{c: c, dir: dir, f: f, pagesLeft: maxPages, scanned: after}
	err = c.PastAfter(ctx, dir, after, limit, func(edges []Version) error {
		if err := s.addLinksBefore(ctx, eggs.NameHash(edges[0].Name)); err != nil {
			return err
		}
		if s.batch = append(s.batch, edges); len(s.batch) < historyBatch {
			return nil
		}
		return s.flush(ctx)
	})
	if err == nil {
		err = s.addLinksBefore(ctx, math.MaxUint64)
	}
	if err == errScanPaused {
		return s.scanned, nil
	}
	if err != nil {
		return 0, err
	}
	return 0, s.flush(ctx)
}

// addLinksBefore adds the current links whose hashes precede that of a past name.
func (s *historyScan) addLinksBefore(ctx context.Context, hash uint64) error {
	for {
		for ; len(s.links) > 0 && s.links[0].Cursor <= hash; s.links = s.links[1:] {
			if e := s.links[0]; e.Cursor < hash {
				s.batch = append(s.batch, []Version{{Name: e.Name, From: e.Time, Anchor: e.Anchor}})
			}
		}
		if s.scanned >= hash {
			return nil
		}
		if err := s.flush(ctx); err != nil {
			return err
		}
		if s.pagesLeft--; s.pagesLeft < 0 {
			return errScanPaused
		}
		page, err := s.c.queryDir(ctx, &wire.ReadDir{Dir: uint64(s.dir), After: s.scanned, Limit: entriesPage})
		if errkind.IgnoreNotExist(err) != nil { // otherwise it is removed
			return fail("Past", s.dir, "", err)
		}
		for _, e := range entriesOf(page.GetEntries()) {
			if s.scanned = e.Cursor; e.Anchor != 0 {
				s.links = append(s.links, e)
			}
		}
		if len(page.GetEntries()) == 0 || page.GetEnd() {
			s.scanned = math.MaxUint64
		}
	}
}

// flush passes on the names of the batch. It reads the versions of a linked file only if its anchor has changed since.
func (s *historyScan) flush(ctx context.Context) error {
	batch := s.batch
	s.batch = nil
	var ids []eggs.InodeID
	for _, edges := range batch {
		for _, v := range edges {
			if v.Anchor != 0 {
				ids = append(ids, v.Anchor)
			}
		}
	}
	anchors, err := s.c.StatMany(ctx, ids)
	for _, edges := range batch {
		if err != nil {
			break
		}
		hasChanged := false
		for _, v := range edges {
			if v.Anchor != 0 {
				hasChanged, anchors = hasChanged || anchors[0].Mtime > v.From, anchors[1:]
			}
		}
		if hasChanged {
			edges, err = s.c.AllVersions(ctx, s.dir, edges[0].Name)
		}
		if err == nil && len(edges) > 0 && edges[0].To != 0 {
			err = s.f(edges)
		}
	}
	return err
}
