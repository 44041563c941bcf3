package gc

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"iter"
	"math"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// history is the collection of one directory's snapshots.
type history struct {
	*sweep
	dir   eggs.InodeID
	now   eggs.Time // of the directory's group
	early bool      // the directory may have been postponed
	// outOfOrder is set in a budgetPass, a lostPass and expireUncounted, which remove edges between others. A budget
	// needs their bytes.
	outOfOrder bool
	thins      bool // set in thinning.remove, whose removals leave past times complete

	policy  eggs.SnapshotPolicy
	inherit eggs.SnapshotPolicy // what directories below inherit
	anchor  *anchorPolicy       // of an anchor that follows its links; policy is then the longest of all its parts
	removed int64               // when the directory was removed; 0: it is not removed
	ctime   int64               // when it changed last, before this visit
	basis   uint64              // digest of policy and ctime; 0: the policy changed during this visit

	kept    int       // snapshot edges that stay
	next    eggs.Time // when the first of them may go; 0: unknown
	counted bool      // some stay for their number, until newer versions come
	unsure  bool      // some may go at any time, by what others do
	retains bool      // some stay for named snapshots

	verbs []*wire.Verb  // to be sent: the edges that go
	links []removedLink // of those edges, until they are sent
}

// collect removes what the policy does not keep, and then the directory itself if it was removed and nothing is left in
// it.
func (h *history) collect(ctx context.Context) error {
	name := h.g.only.nameIn(h.dir)
	// The shard may have the result of the last scan. A collection of a tree needs the names of removed directories.
	maySkip := h.early && h.g.only == nil && !h.names.descend
	var dir *wire.Attr
	below := descent{h: h}
	defer below.end()
	for after := before(name); ; maySkip = false {
		limit := uint32(page)
		if maySkip {
			limit = firstPage
		}
		ans, err := h.g.c.Query(ctx, &wire.ShardQuery{
			Shard: uint32(h.dir.Shard()),
			Query: &wire.ShardQuery_ListSnapshots{ListSnapshots: &wire.ListSnapshots{
				Dir: uint64(h.dir), After: after, Limit: limit, Presences: true,
			}},
		})
		if eggs.KindOf(err) == eggs.NotExist {
			h.names.gone(h.dir) // another collector was faster
		}
		if err != nil {
			return err
		}
		got := ans.GetListSnapshots()
		dir = got.GetDir()
		if err := h.readPolicy(ctx, dir); err != nil {
			return err
		}
		unchanged := h.basis != 0 && got.GetBasis() == h.basis
		if maySkip && unchanged && time.Duration(eggs.Time(got.Due)-h.now) > revisitEvery {
			return h.leave(ctx, min(eggs.Time(got.Due), dailyVisit(h.dir, h.now)), eggs.Time(got.Due))
		}
		below.begin(ctx, got.GetEdges())
		if err := h.edges(ctx, edgesOf(name, got.GetEdges())); err != nil {
			return err
		}
		if again, err := below.repeats(ctx); err != nil {
			return err
		} else if again {
			continue
		}
		after = got.GetNext()
		if got.GetEnd() || len(got.GetEdges()) == 0 || name != "" && after >= eggs.NameHash(name) {
			break
		}
	}
	if err := h.send(ctx); err != nil || name != "" { // the directory's other names were not looked at
		return err
	}
	if err := h.schedule(ctx); err != nil {
		return err
	}
	if h.removed == 0 || h.kept > 0 {
		return nil
	}
	if until := keptUntil(h.dir, h.policy, eggs.Time(h.removed), h.now); until != 0 {
		return h.postpone(ctx, &wire.LeaveDirectory{Dir: uint64(h.dir), Until: int64(until), Ctime: h.ctime})
	}
	return h.removeUnlessRetained(ctx, dir)
}

// readPolicy finds out what the directory keeps.
func (h *history) readPolicy(ctx context.Context, dir *wire.Attr) error {
	p, err := h.g.c.Policies(ctx, h.dir)
	if err != nil {
		return err
	}
	first := h.ctime == 0
	if first && h.dir.IsAnchor() && h.g.only == nil {
		if h.anchor, err = h.readAnchorPolicy(ctx, dir); err != nil {
			return err
		}
	}
	if h.anchor != nil {
		p.Snapshot = h.anchor.at(0)
	}
	h.policy, h.inherit, h.removed = p.Snapshot, p.Snapshot, 0
	if first {
		h.ctime = dir.GetCtime()
	}
	if dir.GetRemoved() {
		h.removed = dir.Ctime
	}
	if dir.GetReleased() {
		h.policy.KeepVersions = 0
	}
	if h.g.only != nil {
		h.policy, h.inherit = eggs.SnapshotPolicy{}, eggs.SnapshotPolicy{}
	}
	if basis := basisOf(h.policy, h.ctime); first {
		h.basis = basis
	} else if basis != h.basis {
		h.basis = 0
	}
	if h.anchor != nil && len(h.anchor.former) > 0 { // the digest does not cover its parts
		h.basis = 0
	}
	return nil
}

// basisOf returns a digest of all that decides when the edges of a directory are due. It is never 0.
func basisOf(p eggs.SnapshotPolicy, ctime int64) uint64 {
	h := fnv.New64a()
	for _, n := range [...]uint64{uint64(p.KeepFor), uint64(p.KeepVersions), uint64(ctime)} {
		h.Write(binary.BigEndian.AppendUint64(nil, n))
	}
	return max(h.Sum64(), 1)
}

// schedule says when the directory needs its next visit: to this collector for some minutes, to the shard for longer.
func (h *history) schedule(ctx context.Context) error {
	if h.kept == 0 {
		return nil
	}
	due := h.next
	if h.counted { // a newer version changes the directory's ctime
		due = cmp.Or(due, math.MaxInt64)
		h.mayGoAt(h.now + eggs.Time(revisitAtLeast))
	}
	if h.retains { // the removal of a snapshot does not change the basis
		due = 0
	}
	d, pause := time.Duration(h.next-h.now), time.Duration(0)
	if d > 0 && !h.counted {
		pause = min(d, revisitEvery)
	}
	if cost := time.Duration(h.kept) * perKeptEdge; cost > DefaultInterval {
		pause = max(pause, min(cost, revisitAtLeast))
	}
	if pause > 0 {
		h.g.left.Wait(h.dir, pause)
	}
	switch {
	case !h.unsure && d > revisitEvery:
		return h.leave(ctx, min(h.next, dailyVisit(h.dir, h.now)), due)
	case h.early:
		return h.leave(ctx, h.now, 0) // this overrides a later time that the shard may have
	}
	return nil
}

// leave postpones the directory, and has its shard remember that no edge can go before due.
func (h *history) leave(ctx context.Context, until, due eggs.Time) error {
	v := &wire.LeaveDirectory{Dir: uint64(h.dir), Until: int64(until), Ctime: h.ctime}
	if due != 0 && h.basis != 0 {
		v.Due, v.Basis = int64(due), h.basis
	}
	return h.postpone(ctx, v)
}

// edges collects the edges of whole names, name by name.
func (h *history) edges(ctx context.Context, edges []*wire.SnapshotEdge) error {
	for name := range byName(edges) {
		if err := h.name(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// byName yields the edges of each name in a listing.
func byName(edges []*wire.SnapshotEdge) iter.Seq[[]*wire.SnapshotEdge] {
	return func(yield func([]*wire.SnapshotEdge) bool) {
		for rest := edges; len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[n].Name == rest[0].Name {
				n++
			}
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// keepName notes an edge that stays. If a directory was removed under it, that may still keep less.
func (h *history) keepName(e *wire.SnapshotEdge) {
	if target := eggs.InodeID(e.Target); target.IsDir() {
		h.names.keep(formerName{h.dir, target, eggs.Time(e.Time)})
	}
}

// endOf returns when the first of these edges ended.
func endOf(edges []*wire.SnapshotEdge) eggs.Time {
	if len(edges) == 1 { // nothing follows, which should not be
		return eggs.Time(edges[0].Time)
	}
	return eggs.Time(edges[1].Time)
}

// policyAt returns the policy for a version that ended at a time.
func (h *history) policyAt(ended eggs.Time) eggs.SnapshotPolicy {
	if h.anchor == nil {
		return h.policy
	}
	p := h.anchor.at(ended)
	p.KeepVersions = min(p.KeepVersions, h.policy.KeepVersions) // the anchor may be released
	return p
}

// due returns when the first of these edges is old enough to go.
func (h *history) due(edges []*wire.SnapshotEdge) eggs.Time {
	ended := endOf(edges)
	until := h.policyAt(ended).Until(ended)
	if edges[0].Thin && h.g.only == nil {
		until = max(until, ended+eggs.Time(eggs.ThinAfter))
	}
	return until
}

// mayGoAt notes a time at which something may go.
func (h *history) mayGoAt(at eggs.Time) {
	if h.next == 0 || at < h.next {
		h.next = at
	}
}

// expired reports whether the policy no longer keeps the first of these edges, which has so many newer versions.
func (h *history) expired(edges []*wire.SnapshotEdge, newer int) bool {
	if due := h.due(edges); due > h.now {
		h.mayGoAt(due)
		return false
	}
	if h.policyAt(endOf(edges)).Counts(newer) {
		h.counted = true
		return false
	}
	return true
}

// locked reports whether an object lock keeps an edge that has expired.
func (h *history) locked(e *wire.SnapshotEdge) bool {
	lock := e.ObjectLock.AsObjectLock()
	if !lock.Protects(h.now) {
		return false
	}
	h.mayGoAt(h.now + eggs.Time(revisitAtLeast)) // it may be released during this visit
	if lock.Until > h.now {
		h.mayGoAt(lock.Until)
	}
	if h.g.overridesPolicies() {
		h.tally.add(func(r *Report) {
			r.Locked = true
			r.reason(fmt.Sprintf("a version of %q is protected by %v", e.Name, lock))
		})
	}
	return true
}

// blocked reports whether the first of these edges, which has expired, has to stay: it is the name of a removed
// directory that is still there, or may be.
func (h *history) blocked(edges []*wire.SnapshotEdge) bool {
	e := edges[0]
	target := eggs.InodeID(e.Target)
	if !target.IsDir() || h.names.mayGo(expiredName{formerName{h.dir, target, eggs.Time(e.Time)}, h.inherit}) {
		return false
	}
	h.mayGoAt(h.now + (h.now-h.due(edges))/8) // what has been there for long may stay for long
	h.unsure = true                           // the target's collector may remove it at any time, and does not tell
	return true
}

// drop removes one snapshot edge: with the next batch, or by the coordinator when the edge owns a file of another
// shard. gone is false when the edge surely stays.
func (h *history) drop(ctx context.Context, e *wire.SnapshotEdge, c *wire.Clearance) (gone bool, err error) {
	if sure, err := h.confirmPlaces(ctx); !sure {
		return false, err
	}
	remote := e.Owned && eggs.InodeID(e.Target).Shard() != h.dir.Shard()
	if remote {
		if err := h.send(ctx); err != nil {
			return false, err
		}
	}
	if e.Owned && e.Anchor != 0 && h.files != nil {
		h.links = append(h.links, removedLink{h.dir.Shard(), &wire.EndedLink{Stub: e.Target, Anchor: e.Anchor}})
	}
	if remote {
		return h.hardUnlink(ctx, e, c)
	}
	h.verbs = append(h.verbs, &wire.Verb{Verb: &wire.Verb_RemoveSnapshotEdge{
		RemoveSnapshotEdge: &wire.RemoveSnapshotEdge{
			Dir: uint64(h.dir), Name: e.Name, Time: e.Time,
			Target: e.Target, Owned: e.Owned, Removed: h.removed, Clearance: c, LeaveMarker: h.outOfOrder,
			Thinned: h.thins, Purged: h.g.only != nil,
		},
	}})
	if len(h.verbs) == batch {
		return true, h.send(ctx)
	}
	return true, nil
}

// send sends the batch. The shard refuses all of it when one of the edges has changed meanwhile; then each is sent by
// itself.
func (h *history) send(ctx context.Context) error {
	verbs := h.verbs
	h.verbs = nil
	if len(verbs) == 0 {
		return nil
	}
	_, err := h.g.change(ctx, h.dir.Shard(), verbs...)
	if err != nil {
		if !refused(err) {
			return err
		}
		if verbs, err = h.oneByOne(ctx, verbs); err != nil {
			return err
		}
	}
	h.tally.add(func(r *Report) { r.Versions += len(verbs) })
	var nameless []eggs.InodeID
	for _, v := range verbs {
		if e := v.GetRemoveSnapshotEdge(); e.Owned {
			nameless = append(nameless, eggs.InodeID(e.Target))
		}
	}
	return h.pass(ctx, nameless)
}

// pass passes files that have lost their last name to whoever destroys them, with the links that were removed.
func (h *history) pass(ctx context.Context, ids []eggs.InodeID) error {
	links := h.links
	h.links = nil
	if h.files == nil || len(ids)+len(links) == 0 {
		return nil
	}
	return h.files(ctx, ids, links)
}

// oneByOne sends verbs by themselves and returns those that had an effect. Of each name it stops at the first edge that
// has changed, as when its file was restored: that file must not be destroyed, and the later edges say when the earlier
// ones ended.
func (h *history) oneByOne(ctx context.Context, verbs []*wire.Verb) (done []*wire.Verb, err error) {
	changed := ""
	for _, v := range verbs {
		name := v.GetRemoveSnapshotEdge().Name
		if name == changed {
			h.kept++
			continue
		}
		_, err := h.g.change(ctx, h.dir.Shard(), v)
		switch {
		case err == nil:
			done = append(done, v)
		case !refused(err):
			return done, err
		case eggs.KindOf(err) == eggs.Conflict:
			changed, h.unsure = name, true
			h.kept++
		}
	}
	return done, nil
}

// hardUnlink removes an edge whose file lives in another shard.
func (h *history) hardUnlink(ctx context.Context, e *wire.SnapshotEdge, c *wire.Clearance) (gone bool, err error) {
	if err := h.g.limit.Wait(ctx); err != nil {
		return false, err
	}
	_, err = h.g.c.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_HardUnlink{
		HardUnlink: &wire.HardUnlink{
			Dir: uint64(h.dir), Name: e.Name, Time: e.Time,
			Target: e.Target, Removed: h.removed, Clearance: c, LeaveMarker: h.outOfOrder, Thinned: h.thins,
			Purged: h.g.only != nil,
		},
	}})
	if refused(err) {
		return false, nil // the next round looks at it again
	}
	if err != nil {
		return false, err
	}
	h.tally.add(func(r *Report) { r.Versions++ })
	return true, h.pass(ctx, []eggs.InodeID{eggs.InodeID(e.Target)})
}
