package raftshard

import (
	"context"
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/lease"
	"eggsfs/wire"
)

// smallDir is how many names a directory may have that is listed whole when one of them is looked up. More make the
// first lookup slower, fewer the next ones.
const smallDir = 128

// browse answers with a name of a directory, or lists it, and leases it to whoever asks.
func (a *query) browse(ctx context.Context, v *wire.Browse, g *granted) error {
	dir, d, err := a.dir(v.GetDir())
	if err != nil {
		return err
	}
	out := &wire.Browsed{Dir: dirAttr(a.r, dir, d), End: true}
	scanRegistrations(a.r, key1(tableRegistration, dir), func(g *registration) bool {
		out.OthersWrite = g.client != v.GetClient()
		return !out.OthersWrite
	})
	if g != nil && g.onlyPin {
		out.Pinned, g = true, nil
	}
	if g != nil && out.OthersWrite && postponerOf(a.r, dir, v.Client) != nil {
		g = nil // the delegate creates files without recalling it
	}
	refused := g == nil && v.GetHolder() != 0 // without its lease the client cannot keep the other names
	if small := !refused && d.Entries <= smallDir; small || v.GetName() == "" {
		list := &wire.ReadDir{Dir: v.GetDir(), After: v.GetAfter(), Limit: v.GetLimit(), Attrs: true}
		if small {
			list.Limit = smallDir
		}
		err = a.readDir(list)
		out.Entries, out.End = a.answer.GetReadDir().GetEntries(), a.answer.GetReadDir().GetEnd()
	} else {
		out.Only = true
		err = a.lookup(&wire.Lookup{Dir: v.Dir, Name: v.Name})
		if e := a.answer.GetLookup(); e != nil {
			out.Entries = []*wire.Entry{e}
		}
	}
	if err != nil && eggs.KindOf(err) != eggs.NotExist {
		return err
	}
	for _, e := range out.Entries {
		if v.GetSpans() && e.Name == v.GetName() && e.Attr != nil && !e.Attr.Transient && !a.withholdsAttr(e.Attr) {
			e.Spans = a.onlySpan(eggs.InodeID(e.Target), e.Attr.Size)
		}
	}
	if g != nil { // ask checks whether the term has changed
		out.Lease = &wire.Lease{Term: g.table.term, Generation: g.Generation, Exclusive: g.exclusive}
		out.Lease.Behind = g.exclusive && !reserves(a.r, dir) && !othersDecide(a.r, dir, v.Client) &&
			!d.ObjectLocks && !a.s.machine.isGuarded(a.r, dir) && a.s.isBehind(g.table, v.Holder)
		for _, e := range out.Entries {
			e.Unleased = e.Attr == nil || eggs.InodeID(e.Target).IsDir() || !g.Covers(e.Target)
		}
	}
	a.answer.Answer = &wire.ShardAnswer_Browse{Browse: out}
	return nil
}

// browsesOf returns a Browse for each inode that a query asks to lease.
func browsesOf(q *wire.ShardQuery) (all []*wire.Browse, err error) {
	v := q.GetStat()
	isWrongKind := func(id uint64) bool {
		isPlainDir := eggs.InodeID(id).IsDir() && !eggs.InodeID(id).IsAnchor()
		return isPlainDir != v.GetAhead()
	}
	switch {
	case q.GetBrowse() != nil:
		return []*wire.Browse{q.GetBrowse()}, nil
	case !v.GetLease():
		return nil, nil
	case len(v.Ids) > lease.MaxBatch:
		return nil, fail(eggs.TooLarge, 0, "",
			fmt.Sprintf("a Stat leases at most %d ids, not %d", lease.MaxBatch, len(v.Ids)))
	case v.At != 0 || v.Epoch != 0 || v.Presences || v.EarlierAccess || slices.ContainsFunc(v.Ids, isWrongKind):
		return nil, fail(eggs.Invalid, 0, "",
			"a Stat leases only current attributes: of files and anchors, or ahead of directories")
	}
	for _, id := range v.Ids {
		all = append(all, &wire.Browse{
			Dir: id, Limit: 1, Holder: q.Holder, Client: q.Client, Exclusive: v.Ahead && v.Exclusive,
		})
	}
	return all, nil
}

// withoutExclusive removes the directories that are being written from a query that leases ahead. Their holders would
// have to commit what write-behind has pending, for a walk that may never come there.
func (s *Shard) withoutExclusive(q *wire.ShardQuery) {
	if v, t := q.GetStat(), s.leases.Load(); v.GetAhead() && t != nil && len(v.Ids) <= lease.MaxBatch {
		v.Ids = slices.DeleteFunc(slices.Clone(v.Ids), t.IsWritten)
	}
}

// grantAll calls grant for each of browsesOf.
func (s *Shard) grantAll(ctx context.Context, q *wire.ShardQuery) (all []*granted, err error) {
	asked, _ := browsesOf(q) // browseMany reports the error
	for _, b := range asked {
		g, err := s.grant(ctx, b, s.scopeOf(q.Confinement))
		if err != nil {
			return nil, err
		}
		all = append(all, g)
	}
	return all, nil
}

// browseMany answers a Stat that leases anchors and moved files, or directories ahead.
func (a *query) browseMany(ctx context.Context, q *wire.ShardQuery, leased []*granted) error {
	asked, err := browsesOf(q)
	if err != nil {
		return err
	}
	out, ahead, size := &wire.Attrs{}, q.GetStat().GetAhead(), 0
	for i, b := range asked {
		if ahead && (leased[i] == nil || size > maxAnswer) {
			continue
		}
		one := &wire.Browsed{}
		if id := eggs.InodeID(b.Dir); !id.IsDir() {
			one = a.browseFile(id, leased[i])
		} else if err := a.browse(ctx, b, leased[i]); err == nil {
			one = a.answer.GetBrowse()
		} else if eggs.KindOf(err) != eggs.NotExist {
			return err
		}
		if !ahead {
			out.Leased = append(out.Leased, one)
		} else if one.Lease != nil { // without one it has not waited for a delegate's postponed files
			out.Leased, size = append(out.Leased, one), size+one.SizeVT()
		}
	}
	a.answer.Answer = &wire.ShardAnswer_Stat{Stat: out}
	return nil
}

// browseFile returns the attributes of a file. It leases none that may change without a recall of its id or its name.
func (a *query) browseFile(id eggs.InodeID, g *granted) *wire.Browsed {
	at := attrOf(a.r, id)
	if !a.sees(at.GetVolume()) {
		at = nil
	}
	a.noteUnsent(id, at)
	out := &wire.Browsed{Dir: at}
	if g != nil && at != nil && !at.Transient && !at.Linking && at.Anchor == 0 && g.Covers(at.Id) {
		out.Lease = &wire.Lease{Term: g.table.term, Generation: g.Generation}
	}
	return out
}
