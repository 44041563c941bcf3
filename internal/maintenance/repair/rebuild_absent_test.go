package repair_test

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestAbsentDisk: an absent disk holds up neither repair nor deletions. When it returns it erases exactly what was
// rebuilt or deleted meanwhile, and when it is retired the shard forgets that.
func TestAbsentDisk(t *testing.T) {
	for _, tc := range []struct {
		name, end string
		rebuilt   bool
	}{
		{"it returns before the repair", "", false},
		{"it returns after the repair", "", true},
		{"it is retired", "retired", true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w, c := newLargeWorld(t)
			files := putFiles(t, c, 4, 5000, 40_000)
			deleted, _ := putBytes(t, c, "deleted", 300_000)
			away := w.Disks()[1]
			needed := on(t, c, files.ids, away.ID)
			if needed == 0 || on(t, c, []eggs.InodeID{deleted}, away.ID) < 2 {
				t.Fatal("too little is on the disk")
			}
			deferred := func() []uint64 {
				ans, err := c.Query(bg, &wire.ShardQuery{
					Shard: uint32(deleted.Shard()),
					Query: &wire.ShardQuery_ListTransient{ListTransient: &wire.ListTransient{Due: true}},
				})
				require.NoError(t, err)
				return ans.GetListTransient().DeferredDisks
			}
			away.Fail(eggs.E("test", eggs.IO, "unplugged"))
			w.SetDisk(bg, c, away.ID, "absent")
			require.NoError(t, c.Unlink(bg, eggs.Root, "deleted", 0))
			if tc.rebuilt {
				_, err := newCommand(c).once(nil)
				require.NoError(t, err)
				needed = 0
			}
			collected(t, c)
			left, err := repair.LeftOn(bg, c, []eggs.DiskID{away.ID})
			require.NoError(t, err)
			if int(left[away.ID].Blocks) != needed || len(deferred()) != 1 {
				t.Fatalf("spans have %+v on the disk, want %d blocks; deferred: %v", left, needed, deferred())
			}
			if tc.end == "retired" {
				away.Lose()
			} else {
				away.Fail(nil)
			}
			w.SetDisk(bg, c, away.ID, tc.end)
			if st, err := newCommand(c).once(nil); err != nil || st.Blocks != 0 {
				t.Errorf("repair goes on: %+v, %v", st, err)
			}
			collected(t, c)
			if away.Len() != needed || len(deferred()) != 0 {
				t.Errorf("the disk has %d blocks, want %d; deferred: %v", away.Len(), needed, deferred())
			}
			files.verify(t, c)
			noLeaks(t, w, c)
		})
	}
}
