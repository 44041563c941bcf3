package spool

import (
	"testing"

	"eggsfs/internal/model/share"
	"eggsfs/internal/testing/require"
)

// limitedSharer is a writer that accepts a number of extents.
type limitedSharer struct {
	Writer
	left int
}

func (w *limitedSharer) CanShare(share.Extent) bool { return w.left > 0 }
func (w *limitedSharer) Flush() error               { return nil }

func (w *limitedSharer) Share(*share.Source, share.Extent) error {
	w.left--
	return nil
}

// TestShareStopsAtLimit: a copy of a fragmented file is short, instead of failing at the shard's limit of extents.
func TestShareStopsAtLimit(t *testing.T) {
	var extents []share.Extent
	for i := range int64(5) {
		extents = append(extents, share.Extent{Offset: 100 * i, Size: 100})
	}
	f, w := &File{lim: testLimits(t, 16<<10)}, &limitedSharer{left: 2}
	n, err := f.Share(w, 0, &share.Source{}, extents)
	require.NoError(t, err)
	if n != 200 || f.Size() != 200 || w.left != 0 {
		t.Errorf("%d extents of %d bytes are shared, and the file has %d", 2-w.left, n, f.Size())
	}
}
