package gc

import (
	"context"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/wire"
)

// anchorPolicy is what retains the old versions of a file with hard links.
type anchorPolicy struct {
	current eggs.SnapshotPolicy // the longest of the directories of its links, or its own tag
	former  []formerPolicy

	unconfirmed []*wire.Link // places that have not been looked up
	misplaced   bool         // a link is elsewhere, so another policy may apply
}

// formerPolicy retains the versions that were replaced until a time.
type formerPolicy struct {
	eggs.SnapshotPolicy
	until eggs.Time
}

// at returns the policy for a version that was replaced at a time.
func (p *anchorPolicy) at(replaced eggs.Time) eggs.SnapshotPolicy {
	all := p.current
	for _, f := range p.former {
		if replaced <= f.until {
			all = longer(all, f.SnapshotPolicy)
		}
	}
	return all
}

// longer returns a policy that keeps what either keeps.
func longer(a, b eggs.SnapshotPolicy) eggs.SnapshotPolicy {
	return eggs.SnapshotPolicy{KeepFor: max(a.KeepFor, b.KeepFor), KeepVersions: max(a.KeepVersions, b.KeepVersions)}
}

func policyOf(tag *wire.SnapshotPolicy) eggs.SnapshotPolicy {
	return eggs.SnapshotPolicy{KeepFor: time.Duration(tag.GetKeepForNs()), KeepVersions: tag.GetKeepVersions()}
}

// readAnchorPolicy returns nil for an anchor that keeps the policies of its first link: in a cluster with an older
// protocol, or if its last link was removed in one.
func (h *history) readAnchorPolicy(ctx context.Context, anchor *wire.Attr) (*anchorPolicy, error) {
	if f, err := h.g.facts.Get(ctx); err != nil || !placesLinks(f) {
		return nil, err
	}
	links, err := treewalk.Links(ctx, h.g.c, h.dir)
	if err != nil || !links.Incomplete && len(links.Links)+len(links.Former) == 0 {
		return nil, err
	}
	p := &anchorPolicy{unconfirmed: links.Links, misplaced: links.Incomplete}
	for _, l := range links.Links {
		in, err := h.policyIn(ctx, l.Dir)
		if err != nil {
			return nil, err
		}
		p.current = longer(p.current, in)
	}
	if own := anchor.GetPolicies().GetSnapshot(); own != nil && len(anchor.LinkDirs) > 0 {
		p.current = policyOf(own)
	}
	for _, f := range links.Former {
		in := policyOf(f.Snapshot)
		if f.Dir != 0 {
			if in, err = h.policyIn(ctx, f.Dir); err != nil {
				return nil, err
			}
		}
		p.former = append(p.former, formerPolicy{in, eggs.Time(f.Until)})
	}
	return p, nil
}

// policyIn returns the snapshot policy of a directory. One that has been collected keeps nothing.
func (h *history) policyIn(ctx context.Context, dir uint64) (eggs.SnapshotPolicy, error) {
	p, err := h.g.c.Policies(ctx, eggs.InodeID(dir))
	if eggs.KindOf(err) == eggs.NotExist {
		return eggs.SnapshotPolicy{}, nil
	}
	return p.Snapshot, err
}

// confirmPlaces precedes the removal of an edge. It reports whether the policy is the right one. That of an anchor is
// not while the report of a link is under way, which may have come to a directory that retains more.
func (h *history) confirmPlaces(ctx context.Context) (bool, error) {
	p := h.anchor
	if p == nil {
		return true, nil
	}
	for ; len(p.unconfirmed) > 0 && !p.misplaced; p.unconfirmed = p.unconfirmed[1:] {
		l := p.unconfirmed[0]
		ans, err := h.g.c.Query(ctx, &wire.ShardQuery{
			Shard: uint32(eggs.InodeID(l.Dir).Shard()),
			Query: &wire.ShardQuery_Lookup{Lookup: &wire.Lookup{Dir: l.Dir, Name: l.Name}},
		})
		if err != nil && eggs.KindOf(err) != eggs.NotExist {
			return false, err
		}
		p.misplaced = ans.GetLookup().GetTarget() != l.Stub
	}
	return !p.misplaced, nil
}
