package ondisk

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/lossy"
)

const (
	blockFile = "blocks/00/blocks/ab/0123456789abcdab"
	segment   = "blocks/00/segments/00000001-000000000000005a"
)

// record returns a record of one page of data, for a segment with the salt 0x5a.
func record(id uint64, at uint32) []byte {
	r, le := make([]byte, 2*page), binary.LittleEndian
	copy(r, recordMagic)
	le.PutUint64(r[8:], id)
	le.PutUint32(r[32:], page)
	le.PutUint64(r[40:], 0x5a)
	le.PutUint32(r[48:], at)
	le.PutUint32(r[page-4:], crc32.Checksum(r[:page-4], castagnoli))
	return r
}

// onBoth runs a test on a plain directory and on a lossy one, with the files of an empty disk.
func onBoth(t *testing.T, test func(t *testing.T, d Dir)) {
	for _, kind := range []string{"plain", "lossy"} {
		t.Run(kind, func(t *testing.T) {
			d := Dir{Path: t.TempDir()}
			if kind == "lossy" {
				needs.Mount(t)
				var err error
				d.Lossy, err = lossy.Mount(d.Path, t.TempDir(), fmt.Sprint("eggsj-", os.Getpid()))
				require.NoError(t, err)
				defer func() { require.NoError(t, d.Lossy.Close()) }()
			}
			for _, name := range []string{"identity", "erased", "index/manifest", "index/run-0123456789abcdef"} {
				put(t, d, "blocks/00/"+name, []byte("x"))
			}
			test(t, d)
		})
	}
}

func put(t *testing.T, d Dir, path string, content []byte) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(d.Path, path)), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(d.Path, path), content, 0o644))
}

// TestBlocks: blocks are found in both layouts, behind erased records too, and nothing else counts as one. A flipped
// bit reaches a reader that has the file in its cache.
func TestBlocks(t *testing.T) {
	onBoth(t, func(t *testing.T, d Dir) {
		put(t, d, blockFile, []byte("block"))
		put(t, d, segment, slices.Concat(record(1, 0), make([]byte, 3*page), record(2, 5), record(3, 0)))
		want := []Block{
			{0x0123456789abcdab, blockFile, false, 0, 5},
			{1, segment, true, 0, 2 * page},
			{2, segment, true, 5 * page, 2 * page},
		}
		if got, err := d.Blocks(); err != nil || !slices.Equal(got, want) {
			t.Fatalf("got %v, %v; want %v", got, err, want)
		}
		for _, flipped := range []byte{0, 2} {
			content, err := os.ReadFile(filepath.Join(d.Path, segment))
			if err != nil || content[6*page] != flipped {
				t.Fatalf("the byte is not %d (%v)", flipped, err)
			}
			require.NoError(t, d.FlipBit(segment, 8*6*page+1))
		}
	})
}

// TestCheckEmpty: a block file, a segment, even without records, and space that other files of a disk take are found.
func TestCheckEmpty(t *testing.T) {
	onBoth(t, func(t *testing.T, d Dir) {
		put(t, d, "raft.log", make([]byte, maxOverhead+1))
		for path, size := range map[string]int{blockFile: 1, segment: 0, "blocks/00/tmp/7": maxOverhead} {
			require.NoError(t, d.CheckEmpty())
			put(t, d, path, make([]byte, size))
			if err := d.CheckEmpty(); err == nil || !strings.Contains(err.Error(), "blocks/00") {
				t.Errorf("with %s: %v", path, err)
			}
			require.NoError(t, os.Remove(filepath.Join(d.Path, path)))
		}
		if d.Lossy != nil {
			put(t, d, segment, record(1, 0))
			require.NoError(t, d.Lossy.LosePage(segment, 0))
			require.NoError(t, d.CheckEmpty())
		}
	})
}
