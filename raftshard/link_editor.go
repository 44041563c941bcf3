package raftshard

import (
	"bytes"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// LinkEditor changes the hard links in a state that no node serves, so that they agree with those of other shards. A
// backup or a salvaged node may have the shards at different moments: see package salvage.
type LinkEditor struct{ a *apply }

// EditLinks calls f with an editor of a shard's state. If f fails, it changes nothing.
func EditLinks(tx statestore.Tx, shard eggs.ShardID, f func(LinkEditor) error) error {
	a := &apply{m: NewMachine(shard, nil), tx: tx, entry: &wire.ShardEntry{}, req: &wire.ShardRequest{}}
	a.m.Restored(tx)
	a.entry.Version = a.m.version.Load()
	a.start()
	a.now = a.tick()
	if err := f(LinkEditor{a}); err != nil {
		tx.Rollback()
		return err
	}
	a.finish()
	return nil
}

// HasAnchors reports whether a shard has files with hard links.
func HasAnchors(r statestore.Reader) bool { return readState(r).anchors > 0 }

// FirstVersion returns the file for which an anchor was made, or 0 if that version has been collected.
func FirstVersion(r statestore.Reader, anchor uint64) uint64 {
	e, _ := edgeAt(r, eggs.InodeID(anchor), eggs.AnchorName, firstVersionTime)
	return e.GetTarget()
}

// Count makes an anchor count a stub as a name, and creates the stub if it is missing. It reports false if that is
// impossible: the stub is frozen, or the anchor has no file.
func (x LinkEditor) Count(stub, anchor uint64) bool {
	a, id := x.a, eggs.InodeID(stub)
	p, e, err := a.anchorEntry(anchor)
	if err != nil || id.Shard() != a.m.shard || id.Kind() != eggs.InodeID(e.Target).Kind() {
		return false
	}
	f := a.files.get(a.tx, id)
	switch {
	case f == nil && a.transient.get(a.tx, id) == nil:
		a.files.put(a.tx, id, &FileRecord{Stub: &StubRecord{Anchor: anchor}, Volume: p.rec.Volume})
		a.state.file = max(a.state.file, id.Number())
		p.rec.Names++
	case !f.isStub() || f.Stub.Anchor != anchor:
		return false
	default:
		p.rec.Names, p.rec.Pending = p.rec.Names+bit(f.Stub.Pending), p.rec.Pending-bit(f.Stub.Pending)
		f.Stub.Pending, f.Stub.Orphaned = false, false
		a.files.touch(a.tx, id)
	}
	a.markVersion(&p, e.Target)
	a.stubsChanged(&p, e)
	return true
}

// RefuseFirst deletes a stub with its anchor, and leaves the file as it is. It reports false unless the stub is a first
// link that is not settled.
func (x LinkEditor) RefuseFirst(stub, anchor uint64) bool {
	if _, _, err := x.a.settledEntry(anchor); eggs.KindOf(err) != eggs.Locked {
		return false
	}
	_, err := x.a.settleStub(&wire.SettleStub{Stub: stub, Anchor: anchor, First: true, Refused: true})
	return err == nil
}

// Drop is DropLink. If no edge owns the stub, it deletes the stub instead of freezing it.
func (x LinkEditor) Drop(stub, anchor uint64, owned bool) error {
	if f := x.a.files.get(x.a.tx, eggs.InodeID(stub)); f.isStub() {
		f.Stub.Orphaned = !owned
	}
	if p, e, err := x.a.anchorEntry(anchor); err == nil { // no transaction is left that could settle a first link
		x.a.markVersion(&p, e.Target)
	}
	_, err := x.a.dropLink(&wire.DropLink{Stub: stub, Anchor: anchor})
	return err
}

// RescanLinks has all links of the shard reported again, and lets each report replace the place that is known.
func RescanLinks(tx statestore.Tx, shard eggs.ShardID) error {
	if st := readState(tx); st.edges+st.linkWork == 0 {
		return nil
	}
	return EditLinks(tx, shard, func(x LinkEditor) error {
		if x.a.placesLinks() {
			x.rescan()
		}
		return nil
	})
}

func (x LinkEditor) rescan() {
	a := x.a
	var keys [][]byte
	collect := func(k, _ []byte) bool {
		keys = append(keys, bytes.Clone(k))
		return true
	}
	a.tx.Scan([]byte{tableUnreportedLink}, []byte{tableUnreportedLink + 1}, false, collect)
	for _, k := range keys { // they may be of later moves than the edges
		a.tx.Delete(k)
		a.state.linkWork--
	}
	keys = nil
	a.tx.Scan([]byte{tablePlace}, []byte{tablePlace + 1}, false, func(k, v []byte) bool {
		var place PlaceRecord
		return place.UnmarshalVT(v) != nil || place.Moves == 0 || collect(k, v)
	})
	for _, k := range keys {
		place, _ := load[PlaceRecord](a.tx, k)
		place.Moves = 0
		a.tx.Set(k, encode(place))
	}
	a.startLinkScan()
}

// Retarget points a current name to the stub of an anchor or, with anchor 0, to an ordinary file.
func (x LinkEditor) Retarget(dir uint64, name string, target, anchor uint64) error {
	p, err := x.a.nameIn(dir, name)
	if err != nil {
		return err
	}
	old := x.a.edge(&p)
	if old == nil {
		return p.fail(eggs.NotExist, "")
	}
	e := x.a.edge(&p) // another copy
	e.Target, e.Anchor = target, anchor
	x.a.putEdge(&p, e, old)
	return nil
}
