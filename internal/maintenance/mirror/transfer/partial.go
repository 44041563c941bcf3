package transfer

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/model/share"
	"eggsfs/wire"
)

// A partial file is what an interrupted transfer leaves: a file under construction, whose attribute fileattr.Transfer
// names its source. The next attempt shares its spans, and goes on behind them. It expires after client.UnfinishedLife.

// minResumable is the size in bytes above which a transfer can be resumed. That costs two commits and a pause of the
// uploads.
const minResumable = 8 << 20

// partials are the partial files that a round may still use.
type partials struct {
	mu       sync.Mutex
	bySource map[eggs.InodeID]eggs.InodeID
}

// take returns the partial copy of a file of the source, or 0.
func (p *partials) take(source eggs.InodeID) eggs.InodeID {
	p.mu.Lock()
	defer p.mu.Unlock()
	id := p.bySource[source]
	delete(p.bySource, source)
	return id
}

// findPartials sets c.partials to the longest one of each file that the round writes, and discards the others.
func (c *Content) findPartials(ctx context.Context, changes *treesync.Changes) error {
	var found []client.UnfinishedFile
	sourceOf, needed := map[eggs.InodeID]eggs.InodeID{}, map[eggs.InodeID]bool{}
	err := c.cfg.Replica.Unfinished(ctx, 0, func(u client.UnfinishedFile) error {
		source, isOurs, err := c.readMark(ctx, u.ID)
		if isOurs {
			found = append(found, u)
			sourceOf[u.ID], needed[source] = source, false
		}
		return err
	})
	if err != nil || len(found) == 0 {
		return err
	}
	for ch, err := range changes.All() {
		if err != nil {
			return err
		}
		if _, ok := needed[ch.New.ID]; ok && ch.New.ID != 0 {
			needed[ch.New.ID] = true
		}
	}
	slices.SortFunc(found, func(a, b client.UnfinishedFile) int { return cmp.Compare(b.Size, a.Size) })
	for _, u := range found {
		if source := sourceOf[u.ID]; needed[source] {
			c.partials.bySource[source] = u.ID
			needed[source] = false
		} else {
			c.discard(ctx, u.ID)
		}
	}
	return nil
}

// readMark reports whether a file under construction is a partial file of this replica. source is 0 if it is from
// another cluster than the present source.
func (c *Content) readMark(ctx context.Context, id eggs.InodeID) (source eggs.InodeID, isOurs bool, _ error) {
	ans, err := c.cfg.Replica.Query(ctx, &wire.ShardQuery{
		Shard: uint32(id.Shard()), Query: &wire.ShardQuery_Stat{Stat: &wire.Stat{Ids: []uint64{uint64(id)}}},
	})
	var volume, cluster, file uint64
	attrs := ans.GetStat().GetAttrs()
	isMarked := len(attrs) > 0 && fileattr.Read(attrs[0], fileattr.Transfer, &volume, &cluster, &file)
	if !isMarked || volume != uint64(c.cfg.Volume) || attrs[0].Volume != 0 { // a confined key's file has a volume
		return 0, false, err
	}
	if cluster != c.cfg.Source.Routes().GetCluster() {
		return 0, true, nil
	}
	return eggs.InodeID(file), true, nil
}

// discard frees a partial file, except for the spans that are shared. If that fails, the file expires.
func (c *Content) discard(ctx context.Context, id eggs.InodeID) {
	if c.cfg.Replica.Discard(ctx, id) == nil {
		_, _ = gc.NewCollector(gc.Config{Client: c.cfg.Replica}).CollectTransient(ctx, id)
	}
}

// resume begins the file with the spans of a partial one, unless that has expired or is in another shard.
func (a *assembly) resume(ctx context.Context, partial eggs.InodeID) error {
	src := &share.Source{ID: partial, Cookie: a.c.cfg.Replica.Connection().Key.Cookie(partial), Holes: a.holes}
	extents, err := a.w.Extents(src, []share.Range{{Size: a.file.Source.Size}})
	if err != nil && eggs.KindOf(err) != eggs.NotExist {
		return err
	}
	for _, x := range extents {
		if x.Offset != a.at || !a.w.CanShare(x) {
			break
		}
		if err := a.share(ctx, src, x); err != nil {
			return err
		}
	}
	if err := a.mark(ctx); err != nil {
		return err
	}
	a.c.discard(ctx, partial)
	a.sharedSpans = nil
	rest := share.Range{Offset: a.at, Size: a.file.Source.Size - a.at}
	a.unchanged = share.Clip(a.unchanged, rest)
	return nil
}

// mark makes the file a partial one, as soon as the shard has a span of it.
func (a *assembly) mark(ctx context.Context) error {
	if a.marked.Load() != nil || a.file.Source.Size-a.shared <= minResumable {
		return nil
	}
	own, err := a.w.Source()
	if err != nil || own.Cookie == nil {
		return err
	}
	cfg := a.c.cfg
	value := fileattr.Value(own.ID, uint64(cfg.Volume), cfg.Source.Routes().GetCluster(), uint64(a.file.Source.ID))
	if err := a.setMark(ctx, own, value); err != nil {
		return err
	}
	a.marked.Store(own)
	return nil
}

// unmark precedes the link of the complete file.
func (a *assembly) unmark(ctx context.Context) error {
	if own := a.marked.Load(); own != nil {
		return a.setMark(ctx, own, nil)
	}
	return nil
}

func (a *assembly) setMark(ctx context.Context, own *share.Source, value []byte) error {
	_, err := a.c.cfg.Replica.Shard(ctx, own.ID.Shard(), &wire.Verb{Verb: &wire.Verb_SetXattr{SetXattr: &wire.SetXattr{
		Id: uint64(own.ID), Cookie: own.Cookie, Name: fileattr.Transfer, Value: value, Remove: value == nil,
	}}})
	return err
}

// interrupt ends the writer, and leaves a partial file if there is one.
func (a *assembly) interrupt() {
	if a.marked.Load() == nil {
		a.w.Abort()
		return
	}
	_ = a.w.Flush() // without it, the next attempt also sends the last spans again
	a.w.Leave()
}
