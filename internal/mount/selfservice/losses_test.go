package selfservice

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/client/backlog"
	"eggsfs/internal/mount/mountctl"
	"eggsfs/internal/mount/vfs"
)

func lossOf(uid uint32, file int, fate backlog.Fate) vfs.Loss {
	return vfs.Loss{
		Path:  fmt.Sprintf("/home/ann/project/src/file%d.c", file),
		Users: []uint32{uid}, Call: "write", Err: eggs.NoSpace, File: eggs.InodeID(file), Fate: fate,
	}
}

// TestLossesAreCounted: each loss is listed or counted once, whatever follows it, and the list fits an attribute.
func TestLossesAreCounted(t *testing.T) {
	const files, synced = 1000, 100
	r := NewRefusals()
	for i := range files {
		if i == synced {
			r.MarkSynced(1)
		}
		r.AddLoss(lossOf(1, i, backlog.Saving))
	}
	for i := range files {
		l := lossOf(1, i, backlog.Kept)
		l.Revises = true
		r.AddLoss(l)
		long := mountctl.Refusal{Call: "open", Path: fmt.Appendf(nil, "%0*d", maxPathBytes, i)}
		r.Add(1, long, errors.New(strings.Repeat("\x01", 5000)))
		r.Add(uint32(i+2), long, eggs.Quota)
	}
	got := r.Of(1)
	attributeOf(t, got)
	var listed, counted, marked int
	for _, x := range got {
		if x.Fate == backlog.Kept {
			listed++
		}
		if x.IsLoss() {
			counted += x.Count
			marked += x.Synced
		}
	}
	if listed < 200 || counted != files || marked != synced || got[len(got)-1].Call != "open" {
		t.Errorf("%d listed, %d counted, %d synced; the last entry is a %s", listed, counted, marked, got[len(got)-1].Call)
	}
}

// TestWhoSeesLosses: only root sees another user's losses, and only those that fail root's sync.
func TestWhoSeesLosses(t *testing.T) {
	r, behind := NewRefusals(), lossOf(1, 2, backlog.Gone)
	behind.Behind = true
	r.AddLoss(lossOf(1, 1, backlog.Kept))
	r.AddLoss(behind)
	r.MarkSynced(0)
	hers, his, roots := r.Of(1), r.Of(2), r.Of(0)
	if len(hers) != 2 || hers[1].Synced != 0 || len(his) != 0 || len(roots) != 1 || roots[0].User != 1 {
		t.Errorf("she has %+v, a stranger %+v, and root %+v", hers, his, roots)
	}
}
