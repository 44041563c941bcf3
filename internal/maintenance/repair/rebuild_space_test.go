package repair

import (
	"slices"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blockio"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestFitLeavesHeadroom: repair filled the disks to 99 %, and writes failed.
func TestFitLeavesHeadroom(t *testing.T) {
	const block = 1 << 20
	l := &wire.Location{D: 4, P: 2, Stripes: 1, CellSize: block, StripeCrcs: []uint32{0}}
	answer := &wire.Spans{Spans: []*wire.Span{{Size: 4 * block, Locations: []*wire.Location{l}}}}
	for id := uint64(1); id <= 6; id++ {
		l.Blocks = append(l.Blocks, &wire.Block{Disk: id, Id: id})
		answer.Read = append(answer.Read, &wire.Certificate{Disk: id, Block: id, Size: block})
	}
	spans, err := client.ParseBlockSpans(1, answer)
	require.NoError(t, err)
	one, two := spanNeed{dead: []int{1}}, spanNeed{dead: []int{1, 4}, noParity: true, down: 2}
	away := spanNeed{dead: []int{1}, absent: true, down: 2}
	for _, tc := range []struct {
		name  string
		free  []uint64 // of the other disks, in blocks of 100; the headroom is 10
		need  spanNeed
		at    []int
		keep  bool
		avoid []eggs.DiskID
	}{
		{"with ample space all blocks are rebuilt together", []uint64{80, 80}, two, []int{1, 4}, true, nil},
		{"with scarce space each span first gets one", []uint64{25, 25}, two, []int{1}, false, nil},
		{"the first parity block takes half of the headroom", []uint64{5, 6}, two, []int{1}, false, []eggs.DiskID{7}},
		{"but prefers other space", []uint64{6, 12}, two, []int{1}, false, []eggs.DiskID{7}},
		{"and leaves the other half", []uint64{5, 5}, two, nil, false, nil},
		{"the second one waits", []uint64{10, 10}, one, nil, true, nil},
		{"until a disk has more", []uint64{10, 12}, one, []int{1}, true, []eggs.DiskID{7}},
		{"with a domain away it leaves space for the first ones of others", []uint64{25, 25}, away, nil, false, nil},
		{"unless there is enough for all", []uint64{40, 40}, away, []int{1}, true, nil},
		{"a drain waits too", []uint64{10, 10}, spanNeed{draining: []int{0}}, nil, true, nil},
		{"dead blocks go first", []uint64{80}, spanNeed{draining: []int{0}, dead: []int{3}}, []int{3}, true, nil},
		{"damage frees what it takes", []uint64{2}, spanNeed{damaged: []int{2}, dead: []int{1}}, []int{2}, false, nil},
	} {
		routes := &wire.Routes{Nodes: []*wire.RouteNode{{Id: 1, Alive: true}}, MemberDomains: 2}
		for i, free := range tc.free {
			routes.Disks = append(routes.Disks, &wire.RouteDisk{
				Id: uint64(7 + i), Node: 1, Writable: true, Capacity: 100 * block, Free: free * block, Headroom: 10 * block,
			})
		}
		want := blockio.FreeSpace
		if tc.keep {
			want = blockio.KeepHeadroom
		} else if tc.need.noParity {
			want = blockio.KeepHalfHeadroom
		}
		got := NewPlacement(routes).fit(spans[0], tc.need)
		if !slices.Equal(got.at, tc.at) || got.space != want || !slices.Equal(got.avoid, tc.avoid) {
			t.Errorf("%s: %+v", tc.name, got)
		}
	}
}
