package backup_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/backup"
	"eggsfs/internal/spill"
	"eggsfs/internal/testing/require"
)

// TestParallelStartsOver: what a node sent before it failed is not in the backup, whether it was in memory or in a
// temporary file. Without a temporary directory the backup fails.
func TestParallelStartsOver(t *testing.T) {
	size := func(g eggs.GroupID) uint32 {
		if g%100 == 0 {
			return 1000 // pairs: more than the buffers before the temporary file
		}
		return uint32(g % 3)
	}
	var failed [eggs.Groups]bool
	p := backup.Parallel{
		Temp: spill.Config{Path: t.TempDir(), Memory: 1 << 10},
		Retry: func(_ context.Context, _ eggs.GroupID, read func() error) error {
			if err := read(); eggs.KindOf(err) != eggs.Unavailable {
				return err
			}
			return read()
		},
		Pairs: func(_ context.Context, g eggs.GroupID, put func(k, v []byte) error) error {
			value, random := make([]byte, 500), rand.NewChaCha8([32]byte{})
			for i := range size(g) {
				random.Read(value)
				if err := put(binary.BigEndian.AppendUint32(nil, i), value); err != nil {
					return err
				}
			}
			if !failed[g] {
				failed[g] = true
				return eggs.E("", eggs.Unavailable, "the node has failed")
			}
			return nil
		},
	}
	var file bytes.Buffer
	written, err := p.Write(t.Context(), &file, backup.Header{})
	require.NoError(t, err)
	var pairs [eggs.Groups]uint32
	_, read, err := backup.Scan(&file, func(g eggs.GroupID, k, _ []byte) {
		if binary.BigEndian.Uint32(k) != pairs[g] {
			t.Fatalf("group %v: key %x after %d pairs", g, k, pairs[g])
		}
		pairs[g]++
	})
	if err != nil || read != written {
		t.Errorf("read %+v of %+v: %v", read, written, err)
	}
	for g, n := range pairs {
		if n != size(eggs.GroupID(g)) {
			t.Errorf("group %d has %d pairs", g, n)
		}
	}

	p.Temp.Path = filepath.Join(p.Temp.Path, "none")
	if _, err = p.Write(t.Context(), io.Discard, backup.Header{}); err == nil ||
		!strings.Contains(err.Error(), p.Temp.Path) {
		t.Errorf("without a temporary directory: %v", err)
	}
}
