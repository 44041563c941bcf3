package transfer

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/model/share"
)

// A relative of a file is another one that shares its spans at the source: the original of a copy, or the version that
// a log had before it was rotated. This file finds them in the base; siblings.go finds them within the round.

const (
	// maxRelatives bounds those that a round remembers of each kind, at some 300 bytes each. Further files are
	// transferred.
	maxRelatives = 200_000
	// entryBytes is what the listing of an entry costs on the link. The base is searched only if that can pay off.
	entryBytes      = 200
	parallelQueries = 64
)

// baseFile is a file of SourceBase.
type baseFile struct {
	path string
	treesync.Node
}

func mayShare(n treesync.Node) bool { return n.ID.Kind() == eggs.KindFile && n.Size > share.MinCopy }

func (c *Content) extentsOf(ctx context.Context, n treesync.Node) ([]share.Extent, error) {
	all, _, err := share.Find(ctx, c.cfg.Source.Query, &share.Source{ID: n.ID}, []share.Range{{Size: n.Size}}, nil)
	return all, err
}

// largestExtent returns the zero value if all extents are of the holder except.
func largestExtent(all []share.Extent, except eggs.InodeID) (largest share.Extent) {
	for _, x := range all {
		if x.Holder != except && x.Size > largest.Size {
			largest = x
		}
	}
	return largest
}

// relativeSearch is the state of findRelatives.
type relativeSearch struct {
	*Content
	mu      sync.Mutex
	missing map[eggs.InodeID]share.Extent // by holder: what new files share, and no known file of the base has
	shards  [eggs.Shards]bool             // of these holders
	sizes   map[sizeInShard]bool          // of these new files
}

type sizeInShard struct {
	size  int64
	shard eggs.ShardID
}

// findRelatives sets c.relatives. It looks among the files that have left their paths first.
func (c *Content) findRelatives(ctx context.Context, changes *treesync.Changes) error {
	s := &relativeSearch{Content: c, missing: map[eggs.InodeID]share.Extent{}, sizes: map[sizeInShard]bool{}}
	err := eachChange(ctx, changes, func(ctx context.Context, ch treesync.Change) error {
		if ch.Kind == treesync.Renamed || ch.New.ID == ch.Old.ID || !mayShare(ch.New) {
			return nil
		}
		return s.addNew(ctx, ch.New)
	})
	if err != nil || len(s.missing) == 0 {
		return err
	}
	err = eachChange(ctx, changes, func(ctx context.Context, ch treesync.Change) error {
		return s.offer(ctx, baseFile{ch.Path, ch.Old})
	})
	if err != nil || len(s.missing) == 0 {
		return err
	}
	if pays, err := s.walkPays(ctx); !pays {
		return err
	}
	return s.walkBase(ctx)
}

// eachChange calls visit concurrently.
func eachChange(ctx context.Context, all *treesync.Changes, visit func(context.Context, treesync.Change) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelQueries)
	for ch, err := range all.All() {
		if err = cmp.Or(err, context.Cause(ctx)); err != nil {
			return cmp.Or(g.Wait(), err)
		}
		if mayShare(ch.Old) || mayShare(ch.New) {
			g.Go(func() error { return visit(ctx, ch) })
		}
	}
	return g.Wait()
}

func (s *relativeSearch) addNew(ctx context.Context, n treesync.Node) error {
	extents, err := s.extentsOf(ctx, n)
	x := largestExtent(extents, n.ID)
	s.mu.Lock()
	defer s.mu.Unlock()
	if x.Holder != 0 && len(s.missing) < maxRelatives && len(s.sizes) < maxRelatives {
		s.missing[x.Holder] = x
		s.shards[x.Holder.Shard()] = true
		s.sizes[sizeInShard{n.Size, n.ID.Shard()}] = true
	}
	return ignoreLoss(err)
}

// offer records a file of the base for the missing holders that it has spans of.
func (s *relativeSearch) offer(ctx context.Context, f baseFile) error {
	if !mayShare(f.Node) || !s.shards[f.ID.Shard()] {
		return nil
	}
	extents, err := s.extentsOf(ctx, f.Node)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, x := range extents {
		if _, ok := s.missing[x.Holder]; ok {
			delete(s.missing, x.Holder)
			s.relatives[x.Holder] = f
		}
	}
	return ignoreLoss(err)
}

// walkPays reports whether the base may have more of the missing bytes than its listing costs.
func (s *relativeSearch) walkPays(ctx context.Context) (bool, error) {
	var bytes int64
	for holders := range slices.Chunk(slices.Collect(maps.Keys(s.missing)), 4096) {
		inBase, err := s.cfg.SourceBase.View.StatMany(ctx, holders)
		if err != nil {
			return false, err
		}
		for i, id := range holders {
			x := s.missing[id]
			hasOtherUsers := x.Nameless && x.References > 1 // no snapshot shows a nameless holder
			if inBase[i].ID != 0 || hasOtherUsers {
				bytes += x.Size
			}
		}
	}
	root, err := s.cfg.Source.Stat(ctx, s.cfg.SourceBase.Root)
	return err == nil && bytes > entryBytes*(root.Usage.Files+root.Usage.Directories), err
}

// walkBase offers the missing holders themselves, and the files that have the size of a new one.
func (s *relativeSearch) walkBase(ctx context.Context) error {
	isCandidate := func(a *client.Attr) bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		_, isHolder := s.missing[a.ID]
		return isHolder || len(s.missing) > 0 && s.sizes[sizeInShard{a.Size, a.ID.Shard()}]
	}
	return treewalk.Parallel{Attrs: true, Visit: func(dir treewalk.Dir, page []client.Entry) ([]client.Entry, error) {
		page = slices.DeleteFunc(page, func(e client.Entry) bool { return fileattr.BelongsToGateway(e.Name) })
		var g errgroup.Group
		g.SetLimit(parallelQueries)
		for _, e := range page {
			if isCandidate(e.Attr) {
				f := baseFile{path.Join("/", dir.Path, e.Name)[1:], treesync.Node{ID: e.Attr.ID, Size: e.Attr.Size}}
				g.Go(func() error { return s.offer(ctx, f) })
			}
		}
		return page, g.Wait()
	}}.Below(ctx, s.cfg.SourceBase.View, s.cfg.SourceBase.Root)
}
