package setid

import (
	"slices"
	"testing"
)

type groups []uint32

func (g groups) Contains(gid uint32) bool { return slices.Contains(g, gid) }

// TestInherit: the rules are those of inode_init_owner and mode_strip_sgid in Linux.
func TestInherit(t *testing.T) {
	shared, stranger := Parent{Mode: 0o2770, GID: 77}, Creator{UID: 5, GID: 6, Groups: groups{8}}
	for _, row := range []struct {
		name              string
		parent            Parent
		creator           Creator
		isDir             bool
		mode              uint32
		wantMode, wantGID uint32
	}{
		{"a plain directory passes on nothing", Parent{Mode: 0o777, GID: 77}, stranger, false, 0o6755, 0o6755, 6},
		{"a file gets the group", shared, stranger, false, 0o644, 0o644, 77},
		{"a directory gets the bit too", shared, stranger, true, 0o755, 0o2755, 77},
		{"a stranger's program loses the bit", shared, stranger, false, 0o6755, 0o4755, 77},
		{"so does one without supplementary groups", shared, Creator{UID: 5, GID: 6}, false, 0o2755, 0o755, 77},
		{"a file that its group cannot run keeps it", shared, stranger, false, 0o2644, 0o2644, 77},
		{"root's program keeps it", shared, Creator{}, false, 0o2755, 0o2755, 77},
		{"the primary group counts", shared, Creator{UID: 5, GID: 77}, false, 0o2755, 0o2755, 77},
		{"a supplementary group counts", shared, Creator{UID: 5, Groups: groups{77}}, false, 0o2755, 0o2755, 77},
	} {
		mode, gid := row.parent.Inherit(row.creator, row.mode, row.isDir)
		if mode != row.wantMode || gid != row.wantGID {
			t.Errorf("%s: mode %o and group %d, want %o and %d", row.name, mode, gid, row.wantMode, row.wantGID)
		}
	}
}

// TestClear: only the bits that lend rights are cleared.
func TestClear(t *testing.T) {
	for mode, want := range map[uint32]uint32{0o7755: 0o1755, 0o6744: 0o2744, 0o4600: 0o600, 0o644: 0o644} {
		if got := Clear(mode); got != want {
			t.Errorf("%o becomes %o, want %o", mode, got, want)
		}
	}
}

// TestClearBy: the rule is that of setattr_should_drop_sgid in Linux. The file's group is 7.
func TestClearBy(t *testing.T) {
	for _, c := range []struct {
		by         Creator
		mode, want uint32
	}{
		{Creator{UID: 5, GID: 8}, 0o6666, 0o666},
		{Creator{UID: 5, GID: 7}, 0o6666, 0o2666},
		{Creator{UID: 5, GID: 7}, 0o6676, 0o676},
		{Creator{UID: 5, GID: 8, Groups: groups{7}}, 0o2666, 0o2666},
		{Creator{}, 0o2666, 0o2666},
	} {
		if got := ClearBy(c.by, c.mode, 7); got != c.want {
			t.Errorf("%+v leaves %o of %o, want %o", c.by, got, c.mode, c.want)
		}
	}
}
