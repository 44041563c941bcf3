package retention

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// RetainsVersion ends the message of the error, of Kind Permission, for the deletion of a version that a snapshot
// retains. Gateways recognize the error by it, so it must not change.
const RetainsVersion = " retains the version"

// Verdict says whether a record may be removed. The zero value says so of a record without presences.
type Verdict struct {
	Snapshot  *wire.NamedSnapshot // the newest one that retains it, or nil
	Undecided bool                // it is present at an epoch that is newer than the catalog
	Clearance *wire.Clearance     // for the verb that removes it, unless it Stays
}

// Stays reports whether the record must not be removed now.
func (v Verdict) Stays() bool { return v.Snapshot != nil || v.Undecided }

// Checker decides by one catalog which records snapshots retain. It is safe for concurrent use.
type Checker struct {
	catalog  *wire.SnapshotCatalog
	ancestry *Ancestry
	newest   cache[Span, *wire.NamedSnapshot]
}

// NewChecker returns a checker for a whole catalog. It reads directories only afterwards, so they have all its epochs.
func NewChecker(catalog *wire.SnapshotCatalog, query ShardQuery) *Checker {
	return &Checker{catalog: catalog, ancestry: NewAncestry(query)}
}

// Check decides about an edge with these presences.
func (c *Checker) Check(ctx context.Context, presences []*wire.Presence) (v Verdict, err error) {
	var last uint64
	for _, p := range presences {
		span := Span{p.Dir, p.First, p.Last}
		s, err := c.newest.get(span, func() (*wire.NamedSnapshot, error) { return c.retainer(ctx, span) })
		if err != nil {
			return Verdict{}, err
		}
		v.Snapshot, last = newer(v.Snapshot, s), max(last, p.Last)
	}
	if v.Undecided = v.Snapshot == nil && last > c.catalog.Closed; !v.Stays() && last > 0 {
		v.Clearance = &wire.Clearance{Epoch: last, Removals: max(c.catalog.Removals, c.ancestry.removals.Load())}
	}
	return v, nil
}

// CheckDirectory decides about the inode of a removed directory, whose attributes have its presences. The snapshots of
// the directory itself retain it, too.
func (c *Checker) CheckDirectory(ctx context.Context, dir *wire.Attr) (Verdict, error) {
	v, err := c.Check(ctx, dir.Presences)
	for _, s := range OfRoot(c.catalog.Snapshots, dir.Id) {
		v = Verdict{Snapshot: newer(v.Snapshot, s)}
	}
	return v, err
}

// Ends returns when a snapshot is expected to expire or to be pruned, or 0 if it stays until someone removes it.
func (c *Checker) Ends(s *wire.NamedSnapshot) eggs.Time {
	if s.Hold != wire.NamedSnapshot_NONE {
		return 0
	}
	i, scheduled := ScheduleIndex(c.catalog, s.Root)
	if period := PeriodOf(s); scheduled {
		for _, p := range c.catalog.Schedules[i].Periods {
			if p.Name == period && !c.catalog.Schedules[i].Suspended {
				return boundary(period, s.Time, int(p.Keep))
			}
		}
	}
	return eggs.Time(s.Expires)
}

// retainer returns the newest of Retainers, or nil.
func (c *Checker) retainer(ctx context.Context, span Span) (newest *wire.NamedSnapshot, _ error) {
	all, err := c.Retainers(ctx, span)
	for _, s := range all {
		newest = newer(newest, s)
	}
	return newest, err
}

// Retainers returns the snapshots that contain a span's directory at one of its epochs.
func (c *Checker) Retainers(ctx context.Context, span Span) (all []*wire.NamedSnapshot, err error) {
	if len(c.catalog.Snapshots) == 0 {
		return nil, nil
	}
	if span.Dir == 0 || eggs.InodeID(span.Dir).IsAnchor() {
		return c.retainersAnywhere(ctx, span)
	}
	ancestors, err := c.ancestry.Of(ctx, span)
	for _, above := range ancestors {
		for _, s := range OfRoot(c.catalog.Snapshots, above.Dir) {
			if above.Has(s.Epoch) {
				all = append(all, s)
			}
		}
	}
	return all, err
}

// retainersAnywhere is Retainers for an anchor, or for presences that have been merged.
func (c *Checker) retainersAnywhere(ctx context.Context, span Span) (all []*wire.NamedSnapshot, err error) {
	var anchor *wire.Attr
	if span.Dir != 0 {
		if anchor, err = c.ancestry.directory(ctx, span.Dir); err != nil {
			return nil, err
		}
	}
	for _, s := range c.catalog.Snapshots {
		if span.Has(s.Epoch) && (anchor == nil || s.Volume == 0 || s.Volume == anchor.Volume) {
			all = append(all, s)
		}
	}
	return all, nil
}

func newer(a, b *wire.NamedSnapshot) *wire.NamedSnapshot {
	if b.GetEpoch() > a.GetEpoch() {
		return b
	}
	return a
}
