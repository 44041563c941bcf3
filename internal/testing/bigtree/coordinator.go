package bigtree

import (
	"cmp"
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// The coordinator's tables, as in cdc/formats.go.
const tableState, tableParent, tableVolumeOf = 1, 3, 10

// mixedSpans: half of the files are tiny, and the others have the default layouts of three nodes.
var mixedSpans = []span{{size: 16}, {64 << 10, eggs.Parity{D: 1, P: 2}}, {size: 16}, {2 << 20, eggs.Parity{D: 4, P: 2}}}

// placeOn makes lists of disks that go round the nodes.
func (p *Plan) placeOn(disks []*wire.DiskFact) error {
	if len(disks) != 6 {
		return fmt.Errorf("bigtree: the cluster has %d disks, and not 6", len(disks))
	}
	d := slices.SortedFunc(slices.Values(disks), func(a, b *wire.DiskFact) int { return cmp.Compare(a.Node, b.Node) })
	round := slices.Repeat([]*wire.DiskFact{d[0], d[2], d[4], d[1], d[3], d[5]}, 2)
	for i := range 5 { // odd, so that each layout meets each list
		p.disks = append(p.disks, round[i:][:len(d)])
	}
	return nil
}

// FillCoordinator plans trees on six disks, and passes the coordinator's new state to add.
func (p *Plan) FillCoordinator(
	trees []Tree, disks []*wire.DiskFact, old statestore.Reader, add func(k, v []byte) error,
) error {
	p.spans = mixedSpans
	if err := p.placeOn(disks); err != nil {
		return err
	}
	m, state := newMerger(old, add), &wire.CdcState{}
	v, _ := old.Get(m.key(tableState))
	m.err = state.UnmarshalVT(v)
	p.build(trees, state)
	m.putRecord(m.key(tableState), state)
	for _, d := range p.dirs[len(trees):] {
		m.putNumber(m.key(tableParent, d.id), d.parent)
	}
	for _, d := range p.dirs[len(trees):] {
		if d.volume != 0 {
			m.putNumber(m.key(tableVolumeOf, d.id), d.volume)
		}
	}
	return m.close()
}
