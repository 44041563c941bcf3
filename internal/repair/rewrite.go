package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/safety"
	"eggsfs/internal/share"
	"eggsfs/internal/treewalk"
)

// rewriteTries is how often a span is tried whose blocks are replaced by others meanwhile.
const rewriteTries = 3

// RewriteConfig says what a Rewriter does.
type RewriteConfig struct {
	Client *client.Client
	DryRun bool // count what would be done, and change nothing
	// Provisional limits the work to provisional spans, and to changes that make them safer.
	Provisional bool
	// Failed is called for each file that fails, from several goroutines. snapshot: only a snapshot keeps it.
	Failed func(path string, snapshot bool, err error)
}

// RewriteStats counts what a Rewriter has done, or with DryRun would do.
type RewriteStats struct {
	Examined  uint64 // files
	Rewritten uint64 // files of which a span got new blocks
	Failed    uint64 // files that are not done
	Spans     uint64 // spans that got new blocks
	Bytes     uint64 // of those blocks
	Relabeled uint64 // spans that kept their blocks, and are now recorded as satisfying their policy
	Changes   map[ParityChange]uint64
}

// ParityChange is a key of RewriteStats.Changes, which counts spans. From and To are equal if only the cell size or the
// storage class changed.
type ParityChange struct{ From, To eggs.Parity }

// Rewriter gives the spans of files the layout that the policy of their directory asks for now. It persists nothing:
// a span that has that layout is skipped, so another run continues where one ended.
type Rewriter struct {
	m   *Migrator
	c   *client.Client
	cfg RewriteConfig

	mu    sync.Mutex
	stats RewriteStats
}

// NewRewriter returns a rewriter that shares the migrator's limits of rate, memory and parallelism, and yields to its
// repairs.
func (m *Migrator) NewRewriter(cfg RewriteConfig) *Rewriter {
	return &Rewriter{m: m, c: cfg.Client, cfg: cfg, stats: RewriteStats{Changes: make(map[ParityChange]uint64)}}
}

// Stats returns the totals of all runs so far.
func (r *Rewriter) Stats() RewriteStats {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.stats
	s.Changes = maps.Clone(s.Changes)
	return s
}

func (r *Rewriter) count(f func(*RewriteStats)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f(&r.stats)
}

// Run rewrites the file or tree at an absolute path, with what snapshots keep of it. It continues after a file that
// fails: see RewriteConfig.Failed. An error means that the walk ended early. Kind Version below protocol 7.
//
// A walk can miss a file that is renamed meanwhile. So one that changed something is followed by a second one.
func (r *Rewriter) Run(ctx context.Context, path string) error {
	facts, err := r.m.facts.Get(ctx)
	if err != nil {
		return err
	}
	if v := facts.GetProtocol(); v < safety.Version {
		return eggs.E("", eggs.Version, fmt.Sprintf("the cluster speaks protocol %d, and files can be rewritten "+
			"from %d on: upgrade all nodes first", v, safety.Version))
	}
	before := r.Stats()
	if err := r.walk(ctx, path, true); err != nil {
		return err
	}
	after := r.Stats()
	if r.cfg.DryRun || after.Failed > before.Failed || after.Spans+after.Relabeled == before.Spans+before.Relabeled {
		return nil
	}
	return r.walk(ctx, path, false)
}

// walk processes each file once. Only the first walk counts files as examined.
func (r *Rewriter) walk(ctx context.Context, path string, first bool) error {
	group, work := errgroup.WithContext(ctx)
	group.SetLimit(r.m.cfg.Parallel)
	err := r.eachEntry(work, path, func(e treewalk.Entry) error {
		if e.ID.Kind() == eggs.KindFile {
			group.Go(func() error {
				err := r.file(work, e)
				if err == nil && first {
					r.count(func(s *RewriteStats) { s.Examined++ })
				}
				return err
			})
		}
		return work.Err()
	})
	return cmp.Or(group.Wait(), err)
}

// eachEntry visits what a path leads to and what snapshots keep of it, and everything below.
func (r *Rewriter) eachEntry(ctx context.Context, path string, visit func(treewalk.Entry) error) error {
	w := treewalk.Walker{Client: r.c, Snapshots: true, Visit: visit}
	if a, err := r.c.Walk(ctx, path); err == nil && a.ID == eggs.Root {
		return w.Below(ctx, eggs.Root, "/")
	}
	dir, name, err := r.c.NameOf(ctx, path)
	if err != nil {
		return err
	}
	versions, err := r.c.AllVersions(ctx, dir, name)
	symlink := func(v client.Version) bool { return v.To == 0 && v.Target.Kind() == eggs.KindSymlink }
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(versions, symlink):
		return &eggs.Error{Name: path, Kind: eggs.Invalid, Err: errors.New("it is a symlink: name its target")}
	case !slices.ContainsFunc(versions, func(v client.Version) bool { return treewalk.Keeps(dir, v) }):
		return &eggs.Error{Name: path, Kind: eggs.NotExist}
	}
	return w.Versions(ctx, dir, path, versions)
}

// file processes all spans of a file, and reports the first that fails. It returns an error only if the files that
// follow would fail in the same way.
func (r *Rewriter) file(ctx context.Context, f treewalk.Entry) error {
	var failed error
	rewritten := false
	defer func() {
		if rewritten {
			r.count(func(s *RewriteStats) { s.Rewritten++ })
		}
	}()
	for b, err := range r.spans(ctx, f.ID) {
		switch {
		case fileGone(err):
			return nil
		case eggs.KindOf(err) == eggs.Corrupt:
			failed = err
		case err != nil:
			return err // the shard does not answer
		default:
			changed, err := r.span(ctx, f.Dir, b)
			rewritten = rewritten || changed
			if err != nil && (ctx.Err() != nil || errors.Is(err, eggs.Permission)) {
				return err
			}
			failed = cmp.Or(failed, err)
		}
	}
	if failed != nil {
		r.count(func(s *RewriteStats) { s.Failed++ })
		r.cfg.Failed(f.Path, f.Snapshot, failed)
	}
	return nil
}

// spans iterates over the spans of a file, and then over those of the deleted files that it keeps by sharing some. No
// walk finds those, and they would count as provisional for as long as they are kept.
func (r *Rewriter) spans(ctx context.Context, id eggs.InodeID) iter.Seq2[*client.BlockSpan, error] {
	return func(yield func(*client.BlockSpan, error) bool) {
		for b, err := range Spans(ctx, r.c, id) {
			if !yield(b, err) || err != nil {
				return
			}
		}
		if !r.c.SharesSpans() || r.cfg.DryRun { // it would count the shared spans twice
			return
		}
		extents, _, err := share.Find(ctx, r.c.Query, &share.Source{ID: id}, []share.Range{{Size: math.MaxInt64}}, nil)
		if err != nil {
			yield(nil, err)
		}
		seen := map[eggs.InodeID]bool{}
		for _, x := range extents {
			if !x.Nameless || seen[x.Holder] {
				continue
			}
			seen[x.Holder] = true
			for b, err := range heldSpans(ctx, r.c, x.Holder, 0) {
				if (err != nil || b.Provisional) && !yield(b, err) {
					return
				}
			}
		}
	}
}

// span processes one span, and tries again if repair or another rewriter has replaced its blocks meanwhile.
func (r *Rewriter) span(ctx context.Context, dir eggs.InodeID, b *client.BlockSpan) (rewritten bool, err error) {
	for range rewriteTries {
		if rewritten, err = r.attempt(ctx, dir, b); err == nil {
			return rewritten, nil
		}
		now, rerr := r.m.reread(ctx, b)
		if fileGone(rerr) {
			return false, nil
		}
		if now == nil || slices.Equal(now.BlockIDs(), b.BlockIDs()) {
			break
		}
		b = now
	}
	return false, err
}

// attempt rewrites a span, relabels it or leaves it as it is.
func (r *Rewriter) attempt(ctx context.Context, dir eggs.InodeID, b *client.BlockSpan) (rewritten bool, err error) {
	if r.cfg.Provisional && !b.Provisional {
		return false, nil
	}
	t, err := r.c.SpanTarget(ctx, dir, b)
	if err != nil {
		return false, err
	}
	switch {
	case r.cfg.Provisional && t.Parity.P <= b.Parity.P:
		if t.ByDefault || narrow(b) && t.Parity.P == b.Parity.P && t.Parity != b.Parity {
			return false, nil // the widener comes first
		}
		return false, r.relabel(ctx, b, t)
	case !t.Matches(b):
		return r.rewrite(ctx, b, t)
	case narrow(b) || b.Parity.P < safety.FullParity && b.Provisional != t.ByDefault:
		return false, r.relabel(ctx, b, t)
	}
	return false, nil
}

func narrow(b *client.BlockSpan) bool { return b.Want != eggs.Parity{} }

func (r *Rewriter) relabel(ctx context.Context, b *client.BlockSpan, t client.SpanTarget) error {
	if !r.cfg.DryRun {
		if err := r.c.Relabel(ctx, b, t); err != nil {
			return err
		}
	}
	r.count(func(s *RewriteStats) { s.Relabeled++ })
	return nil
}

// rewrite gives a span new blocks, if they can be placed as the policy asks.
func (r *Rewriter) rewrite(ctx context.Context, b *client.BlockSpan, t client.SpanTarget) (rewritten bool, err error) {
	facts, err := r.m.facts.Get(ctx)
	if err != nil {
		return false, err
	}
	p := NewPlacement(r.c.Routes())
	perDomain := p.domainLimit(facts, t)
	if r.cfg.Provisional && perDomain > int(t.Parity.P) && p.survivesDomain(b) {
		// The span would gain parity and no longer survive the loss of a failure domain. That is the operator's choice.
		if t.ByDefault {
			return false, eggs.E("", eggs.NoSpace, fmt.Sprintf("as %s it would not survive the loss of a failure "+
				"domain, as it does now", t.Parity))
		}
		return false, r.relabel(ctx, b, t)
	}
	if err := p.checkFits(t, perDomain); err != nil {
		return false, err
	}
	size := t.BlockSize() * int64(t.Parity.Blocks())
	if !r.cfg.DryRun {
		write := func() error { return r.c.Rewrite(ctx, b, t, perDomain) }
		if err := r.m.reencode(ctx, b, t.Parity.Blocks(), size, write); err != nil {
			return false, err
		}
	}
	r.count(func(s *RewriteStats) {
		s.Spans++
		s.Bytes += uint64(size)
		s.Changes[ParityChange{b.Parity, t.Parity}]++
	})
	return true, nil
}
