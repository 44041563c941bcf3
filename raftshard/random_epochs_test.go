package raftshard

import (
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// randomPins are the pinned epochs of a randomShard. Its collector sends no clearance, so they retain everything.
type randomPins struct {
	current uint64
	views   map[uint64]*pinnedView
}

// pinnedView is what the shard showed when an epoch began.
type pinnedView struct {
	names     map[uint64]map[string]uint64
	attrs     map[uint64]*wire.Attr
	forgotten map[dirName]bool // the model removes deletion markers in any order, which brings old versions back
}

func (w *randomShard) epochStep(step *wire.EpochStep) {
	reply, err := w.s.Do(context.Background(), &wire.ShardRequest{Shard: uint32(w.shard), Epoch: step})
	require.NoError(w.t, err)
	w.expect(step.Kind.String(), reply, eggs.Other)
}

func (w *randomShard) attrAt(id, epoch uint64) *wire.Attr {
	at := w.query(&wire.ShardQuery{Query: &wire.ShardQuery_Stat{
		Stat: &wire.Stat{Ids: []uint64{id}, Epoch: epoch},
	}}).GetStat().Attrs[0]
	at.Usage, at.Stored, at.Home = nil, 0, 0 // the home concerns only the leases of the present
	return at
}

// pin starts an epoch.
func (w *randomShard) pin() {
	if w.version() < wire.SnapshotsVersion {
		return
	}
	view := &pinnedView{
		names: map[uint64]map[string]uint64{}, attrs: map[uint64]*wire.Attr{}, forgotten: maps.Clone(w.forgotten),
	}
	for dir, names := range w.edges {
		view.names[dir], view.attrs[dir] = map[string]uint64{}, w.attrAt(dir, 0)
		for name, e := range names {
			view.names[dir][name], view.attrs[e.target] = e.target, w.attrAt(e.target, 0)
		}
	}
	if w.pins.current++; w.pins.views == nil {
		w.pins.views = map[uint64]*pinnedView{}
	}
	w.pins.views[w.pins.current] = view
	w.epochStep(&wire.EpochStep{Kind: wire.EpochStep_START, Epoch: w.pins.current, HoldNs: int64(time.Hour)})
	w.epochStep(&wire.EpochStep{Kind: wire.EpochStep_CONFIRM, Epoch: w.pins.current})
}

// unpin releases one of the epochs.
func (w *randomShard) unpin() {
	if epoch, ok := pick(w, "epoch", slices.Sorted(maps.Keys(w.pins.views))); ok {
		delete(w.pins.views, epoch)
		w.epochStep(&wire.EpochStep{
			Kind: wire.EpochStep_UNPIN, Epoch: w.pins.current, Pinned: slices.Sorted(maps.Keys(w.pins.views)),
		})
	}
}

// unpinAll releases the epochs one by one. No saved record may be left.
func (w *randomShard) unpinAll() {
	for len(w.pins.views) > 0 {
		w.unpin()
		w.checkEpochs()
	}
	v := w.g.mem.View()
	defer v.Close()
	if n := countKeys(v, tableSaved) + countKeys(v, tableSavedFor); n > 0 {
		w.t.Fatalf("%d keys of saved records are left", n)
	}
}

// isPresent reports whether the shard lists presences for an edge. checkEpochs notices if it lists too few.
func (w *randomShard) isPresent(dir uint64, name string, t int64) bool {
	if len(w.pins.views) == 0 {
		return false
	}
	edges := w.query(&wire.ShardQuery{Query: &wire.ShardQuery_ListSnapshots{
		ListSnapshots: &wire.ListSnapshots{Dir: dir, Name: name, Presences: true},
	}}).GetListSnapshots().GetEdges()
	return slices.ContainsFunc(edges, func(e *wire.SnapshotEdge) bool { return e.Time == t && len(e.Presences) > 0 })
}

// checkEpochs compares each pinned epoch with what the shard showed when it began.
func (w *randomShard) checkEpochs() {
	w.checkChanges()
	for epoch, view := range w.pins.views {
		for dir, want := range view.names {
			got := map[string]uint64{}
			for _, e := range w.query(&wire.ShardQuery{Query: &wire.ShardQuery_ReadDir{
				ReadDir: &wire.ReadDir{Dir: dir, Epoch: epoch},
			}}).GetReadDir().GetEntries() {
				if want[e.Name] != 0 || !view.forgotten[dirName{dir, e.Name}] {
					got[e.Name] = e.Target
				}
			}
			if !maps.Equal(got, want) {
				w.t.Fatalf("at epoch %d directory %x had %x, and is said to have had %x", epoch, dir, want, got)
			}
		}
		for id, want := range view.attrs {
			if got := w.attrAt(id, epoch); !proto.Equal(got, want) {
				w.t.Fatalf("at epoch %d an inode was\n%v\nand is said to have been\n%v", epoch, want, got)
			}
			if eggs.InodeID(id).Kind() == eggs.KindFile {
				w.readBack(id)
			}
		}
	}
}
