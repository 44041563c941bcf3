package fileattr

import (
	"encoding/hex"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

var (
	original = eggs.MakeInodeID(eggs.KindFile, 1)
	other    = eggs.MakeInodeID(eggs.KindFile, 2)
	fifo     = eggs.Special{Type: eggs.TypeFIFO, Device: 3}
)

// TestRebind pins the results byte for byte, since replicas store them.
func TestRebind(t *testing.T) {
	const dropped = "dropped"
	holes := []hole{{1, 2}}
	for _, c := range []struct {
		name  string
		value []byte
		want  string
	}{
		{"user.x", []byte{7}, "07"},
		{"user.empty", nil, ""},
		{Holes, HolesValue(original, holes), "01" + "0200000000000040" + "0102"},
		{Special, SpecialValue(original, fifo), "01" + "0200000000000040" + "0010000003000000"},
		{Holes, HolesValue(other, holes), dropped}, // a mount of the first release has copied it
		{Special, []byte{1}, dropped},
		{Unfinished, Value[uint64](original), dropped},
		{First, Value(original, other), dropped},
		{Lineage, Value(original, other, other, other), dropped},
		{Link, Value[uint64](original, 9, 0, 0), dropped},
	} {
		got := dropped
		if value, ok := Rebind(c.name, c.value, original, other); ok {
			got = hex.EncodeToString(value)
		}
		if got != c.want {
			t.Errorf("%s = %x: %s, want %s", c.name, c.value, got, c.want)
		}
	}
}

// TestFirstOf: the attribute counts only on the regular file for which it was written.
func TestFirstOf(t *testing.T) {
	first := Value(other, original)
	for name, c := range map[string]struct {
		xattrs map[string][]byte
		want   eggs.InodeID
	}{
		"a later version":            {map[string][]byte{First: first}, original},
		"the first version":          {nil, 0},
		"copied from another file":   {map[string][]byte{First: Value(original, original)}, 0},
		"not the id of a file":       {map[string][]byte{First: Value(other, eggs.Root)}, 0},
		"an imitated link of a FIFO": {map[string][]byte{First: first, Special: SpecialValue(other, fifo)}, 0},
	} {
		if got := FirstOf(&wire.Attr{Id: uint64(other), Xattrs: c.xattrs}); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
