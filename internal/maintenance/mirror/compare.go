package mirror

import (
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/errkind"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/spill"
)

// Limits of a comparison. Each directory that is being read holds a page of each side.
const (
	parallelFiles = 16 // in each directory
	pageEntries   = 1000
)

// comparison walks the two snapshots of a round, level by level. Its unit of work is a page of a directory, which can
// be repeated in a later round's snapshots. So it ends even if it takes much longer than a round.
type comparison struct {
	cfg    Config
	reload func(context.Context) (base, error) // returns the last round; nil: there is no other
	found  func(Difference)

	content *contentCheck // may be nil

	// lock is also held during the calls of reload and found. Waiting for a mutex would stop the clock of a test.
	lock   chan struct{}
	now    *sides
	report VerifyReport
	next   *treewalk.Levels // the directories of the next level
	links  *spill.Strings   // see addLink

	linkPolicies *spill.Strings // see addLinkPolicy
}

// sides is a round that a comparison uses.
type sides struct {
	base
	number int // from 1
	views  [2]client.API
	tags   [2]*treesync.FilesTags
}

// place is a directory that both sides of some round have.
type place struct {
	path  string
	round int
	ids   [2]eggs.InodeID
}

// pair is what the source and the replica have at a path. Either may be nil.
type pair struct {
	path        string
	attrs       [2]*client.Attr
	differences []Difference

	dirs  [2]eggs.InodeID // that have the name
	links [2]linkPolicy   // if both sides have a file with several names
}

// compare compares the snapshots of a round, and continues with the result of reload if they are removed.
func compare(ctx context.Context, cfg Config, b base, reload func(context.Context) (base, error),
	content *contentCheck, found func(Difference),
) (VerifyReport, error) {
	temp := spill.New(ctx, spill.Config{})
	c := &comparison{cfg: cfg, reload: reload, found: found, content: content, lock: make(chan struct{}, 1)}
	c.next, c.links = treewalk.NewLevels(temp), temp.Strings()
	c.linkPolicies = temp.Strings()
	defer func() { c.next.Close(); c.links.Close(); c.linkPolicies.Close() }()
	c.use(b)
	err := c.retry(ctx, func(s *sides) error {
		source, err := s.views[0].Stat(ctx, s.source.Root)
		replica, other := s.views[1].Stat(ctx, s.replica.Root)
		if err = cmp.Or(err, other); err != nil {
			return err
		}
		return c.comparePairs(ctx, s, []*pair{{attrs: [2]*client.Attr{&source, &replica}}})
	})
	if err == nil {
		err = c.next.Walk(ctx, func(ctx context.Context, dir string) error {
			return c.compareDir(ctx, decodePlace(dir))
		})
	}
	if err == nil {
		c.checkLinks()
		c.checkLinkPolicies()
	}
	return c.report, cmp.Or(err, temp.Err())
}

func (c *comparison) unlock() { <-c.lock }

func (c *comparison) use(b base) {
	c.report.Base, c.report.Time, c.report.Rounds = b.source.Name, b.source.Time, c.report.Rounds+1
	views := [2]client.API{c.cfg.Source.InSnapshot(b.source), c.cfg.Replica.InSnapshot(b.replica)}
	tags := [2]*treesync.FilesTags{
		treesync.NewFilesTags(c.cfg.Source, views[0]), treesync.NewFilesTags(c.cfg.Replica, views[1]),
	}
	c.now = &sides{b, c.report.Rounds, views, tags}
}

// retry calls step until it succeeds, or fails in the last round. The files of a removed snapshot fail in many ways.
func (c *comparison) retry(ctx context.Context, step func(*sides) error) error {
	for {
		c.lock <- struct{}{}
		s := c.now
		c.unlock()
		err := step(s)
		if err == nil || c.reload == nil || ctx.Err() != nil {
			return err
		}
		if err := c.advance(ctx, s, err); err != nil {
			return err
		}
	}
}

// advance leaves a round for a later one. Without one it returns cause.
func (c *comparison) advance(ctx context.Context, from *sides, cause error) error {
	c.lock <- struct{}{}
	defer c.unlock()
	if c.now != from {
		return nil
	}
	b, err := c.reload(ctx)
	if err != nil || b.replica.Epoch == from.replica.Epoch {
		return cmp.Or(err, cause)
	}
	c.use(b)
	return nil
}

func (c *comparison) compareDir(ctx context.Context, dir place) error {
	for after := uint64(0); ; {
		err := c.retry(ctx, func(s *sides) (err error) {
			if dir.round != s.number {
				if exists, err := c.relocate(ctx, s, &dir); !exists {
					if err == nil {
						after = math.MaxUint64
					}
					return err
				}
			}
			pairs, upTo, err := s.readPage(ctx, dir, after)
			if err == nil {
				err = c.comparePairs(ctx, s, pairs)
			}
			if err == nil {
				after = upTo
			}
			return err
		})
		if err != nil || after == math.MaxUint64 {
			return err
		}
	}
}

// readPage returns the entries with cursors after after and up to upTo, which is MaxUint64 on the last page. A cursor
// is a hash of the name, and so is the same on both sides.
func (s *sides) readPage(ctx context.Context, dir place, after uint64) (pairs []*pair, upTo uint64, _ error) {
	var pages [2][]client.Entry
	upTo = math.MaxUint64
	for side, view := range s.views {
		page, _, end, err := view.ReadDir(ctx, dir.ids[side], after, pageEntries, true)
		if err != nil {
			return nil, 0, err
		}
		if pages[side] = page; !end && len(page) > 0 {
			upTo = min(upTo, page[len(page)-1].Cursor)
		}
	}
	byName := map[string]*pair{}
	for side, page := range pages {
		for _, e := range page {
			if e.Cursor > upTo || fileattr.BelongsToGateway(e.Name) {
				continue
			}
			if byName[e.Name] == nil {
				byName[e.Name] = &pair{path: strings.TrimPrefix(dir.path+"/"+e.Name, "/"), dirs: dir.ids}
			}
			byName[e.Name].attrs[side] = e.Attr
		}
	}
	byPath := func(a, b *pair) int { return cmp.Compare(a.path, b.path) }
	return slices.SortedFunc(maps.Values(byName), byPath), upTo, nil
}

// comparePairs has no effect if it fails.
func (c *comparison) comparePairs(ctx context.Context, s *sides, pairs []*pair) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelFiles)
	for _, p := range pairs {
		g.Go(func() error { return c.comparePair(ctx, s, p) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	c.lock <- struct{}{}
	defer c.unlock()
	for _, p := range pairs {
		for _, d := range p.differences {
			c.add(d)
		}
		switch source, replica := p.attrs[0], p.attrs[1]; {
		case typeOf(source) != typeOf(replica):
		case source.ID.IsDir():
			c.report.Dirs++
			c.next.Add(place{p.path, s.number, [2]eggs.InodeID{source.ID, replica.ID}}.encode())
		default:
			c.report.Files, c.report.Bytes = c.report.Files+1, c.report.Bytes+source.Size
			if source.Links > 1 || replica.Links > 1 {
				c.addLink(s, p)
				c.addLinkPolicy(p)
			}
		}
	}
	return nil
}

func (c *comparison) comparePair(ctx context.Context, s *sides, p *pair) error {
	if err := p.compare(ctx, c.cfg); err != nil {
		return err
	}
	if err := c.content.compare(ctx, p); err != nil {
		return err
	}
	return p.readLinkPolicies(ctx, s)
}

func (c *comparison) add(d Difference) {
	c.report.Differences++
	c.found(d)
}

// relocate finds a directory of an earlier round in s, by the source's id, and reports whether both sides have it.
func (c *comparison) relocate(ctx context.Context, s *sides, dir *place) (exists bool, _ error) {
	p := &pair{path: dir.path}
	source, err := find(ctx, s.views[0], s.source.Root, p.path)
	if err == nil && (source == nil || source.ID != dir.ids[0]) {
		p.path, source, err = pathOf(ctx, s.views[0], s.source.Root, dir.ids[0])
	}
	if err != nil || source == nil {
		return false, err
	}
	replica, err := find(ctx, s.views[1], s.replica.Root, p.path)
	if err != nil {
		return false, err
	}
	if p.attrs = [2]*client.Attr{source, replica}; typeOf(source) != typeOf(replica) {
		return false, c.comparePairs(ctx, s, []*pair{p})
	}
	*dir = place{p.path, s.number, [2]eggs.InodeID{source.ID, replica.ID}}
	return true, nil
}

// find returns what is at a path, or nil. It follows no symlink.
func find(ctx context.Context, view client.API, root eggs.InodeID, path string) (*client.Attr, error) {
	a := &client.Attr{ID: root}
	for name := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '/' }) {
		if !a.ID.IsDir() {
			return nil, nil
		}
		e, err := view.Lookup(ctx, a.ID, name)
		if err != nil {
			return nil, errkind.IgnoreNotExist(err)
		}
		a = e.Attr
	}
	return a, nil
}

// pathOf finds a directory by its id. The result is nil if it is not below root.
func pathOf(ctx context.Context, view client.API, root, dir eggs.InodeID) (string, *client.Attr, error) {
	a, err := view.Stat(ctx, dir)
	switch {
	case err != nil || dir != root && (a.Removed || a.Owner == 0):
		return "", nil, errkind.IgnoreNotExist(err)
	case dir == root:
		return "", &a, nil
	}
	above, parent, err := pathOf(ctx, view, root, a.Owner)
	if parent == nil {
		return "", nil, err
	}
	for page, err := range client.EntryPages(ctx, view, parent.ID, pageEntries, false) {
		if err != nil {
			return "", nil, err
		}
		i := slices.IndexFunc(page, func(e client.Entry) bool { return e.Target == dir })
		if i >= 0 && !fileattr.BelongsToGateway(page[i].Name) {
			return strings.TrimPrefix(above+"/"+page[i].Name, "/"), &a, nil
		}
	}
	return "", nil, nil
}

// A place is encoded as its round, its two ids and its path.
const placeBytes = 24

func (p place) encode() string {
	var b []byte
	for _, word := range [...]uint64{uint64(p.round), uint64(p.ids[0]), uint64(p.ids[1])} {
		b = binary.BigEndian.AppendUint64(b, word)
	}
	return string(b) + p.path
}

func decodePlace(record string) place {
	word := func(i int) uint64 { return binary.BigEndian.Uint64([]byte(record[8*i : 8*i+8])) }
	return place{record[placeBytes:], int(word(0)), [2]eggs.InodeID{eggs.InodeID(word(1)), eggs.InodeID(word(2))}}
}
