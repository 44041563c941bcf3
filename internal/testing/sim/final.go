package sim

import (
	"cmp"
	"maps"
	"slices"

	"eggsfs/cdc"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/fsck"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// checkFinal checks what must hold between groups when no transaction is under way.
func (w *World) checkFinal() {
	var shards, coordinator []*wire.Survey
	for _, g := range w.all() {
		r := g.now()
		emit := func(s *wire.Survey) error { shards = append(shards, s); return nil }
		if g.id == eggs.CDCGroup {
			each(r, 2, func(k, v []byte) {
				w.fault(36, "transaction %d does not end: %v", u64(k[1:]), record[wire.CdcTransaction](v))
			})
			w.checkSessions(g.id, r, 0x10)
			_ = cdc.Survey(r, func(s *wire.Survey) error { coordinator = append(coordinator, s); return nil })
			continue
		}
		_ = raftshard.Survey(r, &wire.SurveyGroup{Group: uint32(g.id), Parts: raftshard.SurveyTree}, emit)
	}
	for _, f := range fsck.Between(shards, coordinator) {
		w.fault(int(f.Invariant), "%s", f.Text)
	}
	w.checkFinalFiles()
	w.checkFinalLinks()
	w.checkFinalPlaces()
	w.checkPolicies()
	for _, d := range w.disks {
		if d.dead.Load() && !w.nodes[0].Retired(d.id) {
			w.fault(42, "disk %v was retired, and is in use", d.id)
		}
	}
}

// canPlace reports whether n disks can take blocks.
func (w *World) canPlace(n int) bool {
	for _, d := range w.nodes[0].clusterMap().Disks {
		if d.Writable {
			n--
		}
	}
	return n <= 0
}

// checkPolicies checks that clients see the policies that the nearest ancestors of a directory set (44).
func (w *World) checkPolicies() {
	dirs := map[uint64]*raftshard.DirectoryRecord{}
	for _, g := range w.all() {
		if g.id != eggs.CDCGroup {
			each(g.now(), 'd', func(k, v []byte) { dirs[u64(k[1:])] = record[raftshard.DirectoryRecord](v) })
		}
	}
	linkDirs := map[uint64][]eggs.InodeID{} // by anchor
	for at, e := range w.storedLinks().edges {
		linkDirs[e.Anchor] = append(linkDirs[e.Anchor], at.dir)
	}
	c := w.client(901)
	defer c.Close()
	for _, dir := range slices.Sorted(maps.Keys(dirs)) {
		if w.over() {
			return
		}
		var want wire.Policies
		if eggs.InodeID(dir).IsAnchor() {
			w.checkAnchorPolicy(c, eggs.InodeID(dir), linkDirs[dir])
			continue
		}
		for at := dirs[dir]; at != nil; at = dirs[cmp.Or(at.Owner, at.LastOwner)] {
			own := record[wire.Policies](at.Policies)
			want.Snapshot, want.Inline = cmp.Or(want.Snapshot, own.Snapshot), cmp.Or(want.Inline, own.Inline)
			want.Stripe, want.Span = cmp.Or(want.Stripe, own.Stripe), cmp.Or(want.Span, own.Span)
			if at == dirs[at.Volume] {
				break
			}
		}
		got, err := c.Policies(w.ctx, eggs.InodeID(dir))
		if err != nil || int64(got.Snapshot.KeepFor) != want.Snapshot.KeepForNs ||
			got.Snapshot.KeepVersions != want.Snapshot.KeepVersions ||
			want.Inline != nil && got.Inline.MaxSize != want.Inline.MaxSize ||
			want.Stripe != nil && got.Stripe.CellSize != want.Stripe.CellSize ||
			want.Span != nil && uint64(got.Span[0].MaxSize) != want.Span.Classes[0].MaxSize {
			w.fault(44, "for directory %v holds %v, %v, and its ancestors say %v", eggs.InodeID(dir), got, err, &want)
		}
	}
}
