package relocate

import (
	"fmt"
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/model/blockswap"
	"eggsfs/wire"
)

const testBlockSize = 4096

// testSpan is a span of 2+1 with the blocks 1, 2 and 3 on the disks 10, 20 and 30. A checksum is its block's position.
func testSpan() *wire.Span {
	l := &wire.Location{D: 2, P: 1, Stripes: 1, CellSize: testBlockSize}
	for i := range uint64(3) {
		l.Blocks = append(l.Blocks, &wire.Block{Id: i + 1, Disk: 10 * (i + 1), Crc: uint32(i)})
	}
	return &wire.Span{Size: 2 * testBlockSize, Locations: []*wire.Location{l}}
}

func moved(id, disk uint64, position uint8) candidate {
	label := blockswap.Label{Origin: 1, Parity: eggs.Parity{D: 2, P: 1}, Stripes: 1, Position: position}
	return candidate{Label: label, id: id, disk: disk, size: testBlockSize, crc: uint32(position)}
}

func describe(blocks []*candidate) (all []string) {
	for _, b := range blocks {
		if b == nil {
			all = append(all, "-")
		} else {
			all = append(all, fmt.Sprint(b.id, "@", b.disk))
		}
	}
	return all
}

// TestChooseSame: which blocks a span gets in the layout that it has.
func TestChooseSame(t *testing.T) {
	otherBytes := moved(7, 40, 0)
	otherBytes.crc++
	for _, c := range []struct {
		name       string
		missing    []uint64
		candidates []candidate
		want       string
	}{
		{"a block that exists is kept", []uint64{2}, []candidate{moved(7, 40, 0)}, "[1@10 - 3@30]"},
		{"the newest copy is taken", []uint64{1}, []candidate{moved(7, 40, 0), moved(8, 50, 0)}, "[8@50 2@20 3@30]"},
		{"another checksum is refused", []uint64{1}, []candidate{otherBytes}, "[- 2@20 3@30]"},
		{"no disk gets two blocks", []uint64{1}, []candidate{moved(7, 20, 0)}, "[- 2@20 3@30]"},
		{
			"a block whose erasure was pending yields its disk",
			[]uint64{2},
			[]candidate{moved(7, 40, 0), moved(8, 10, 1)},
			"[7@40 8@10 3@30]",
		},
		{
			"an older copy is taken if the newest has the only disk of another block",
			[]uint64{1, 2},
			[]candidate{moved(7, 40, 0), moved(8, 50, 0), moved(9, 50, 1)},
			"[7@40 9@50 3@30]",
		},
	} {
		if got := fmt.Sprint(describe(chooseSame(testSpan(), c.missing, c.candidates).blocks)); got != c.want {
			t.Errorf("%s: %s, wanted %s", c.name, got, c.want)
		}
	}
}

// TestChooseOthers: of two rewrites, the one that was interrupted has fewer blocks, although it is the later one.
func TestChooseOthers(t *testing.T) {
	var all []candidate
	for i, p := range []eggs.Parity{{D: 1, P: 1}, {D: 1, P: 1}, {D: 2, P: 1}, {D: 3, P: 2}} {
		c := moved(uint64(7+i), uint64(40+i), uint8(i%2))
		c.Parity = p
		all = append(all, c)
	}
	var got []string
	for _, c := range chooseOthers(testSpan(), all) {
		got = append(got, fmt.Sprint(c.parity, describe(c.blocks), c.spare()))
	}
	if want := []string{"1+1 [7@40 8@41] 1", "3+2 [- 10@43 - - -] -2"}; !slices.Equal(got, want) {
		t.Errorf("%q, wanted %q", got, want)
	}
}

// TestCandidateRecord: the largest values pass through the sort.
func TestCandidateRecord(t *testing.T) {
	c := candidate{
		Origin: 1<<64 - 1, Parity: eggs.Parity{D: eggs.MaxParity, P: 15}, Stripes: eggs.MaxStripes, Class: 255,
		Position: 30,
		disk:     9, id: 1<<64 - 2, size: eggs.MaxBlock, crc: 1<<32 - 1,
	}
	if got := parseCandidate(c.record(1), []uint64{8, 9}); got != c {
		t.Errorf("%+v, wanted %+v", got, c)
	}
	if got, ok := blockswap.ParseLabel(c.Bytes()); !ok || got != c.Label {
		t.Errorf("%+v, wanted %+v", got, c.Label)
	}
}
