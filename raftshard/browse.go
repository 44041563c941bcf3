package raftshard

import (
	"context"

	"eggsfs/eggs"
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
		if v.GetSpans() && e.Name == v.GetName() && e.Attr != nil && !e.Attr.Transient {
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
