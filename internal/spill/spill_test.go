package spill

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

func all(s *Sorter) (records []Record) {
	for r := s.Sorted(); r.Valid; r.Next() {
		records = append(records, r.Record)
	}
	return records
}

// TestSorter: the result is the same in memory, with one merge pass and with several, and no file has a name.
func TestSorter(t *testing.T) {
	rnd := seed.Rand(t, 0)
	for _, memory := range []int{DefaultMemory, 16 << 10, 100, 1} {
		for _, n := range []int{0, 1, 512, 2000} {
			path := t.TempDir()
			d := New(t.Context(), Config{Path: path, Memory: memory})
			s := d.Sorter()
			var want []Record
			for range n {
				r := Record{rnd.Uint64N(5) << 62, rnd.Uint64N(9), rnd.Uint64() >> rnd.UintN(65), rnd.Uint64N(2)}
				s.Add(r)
				want = append(want, r)
			}
			slices.SortFunc(want, func(a, b Record) int { return slices.Compare(a[:], b[:]) })
			for range 2 {
				if !slices.Equal(all(s), want) || s.Len() != n || d.Err() != nil {
					t.Errorf("%d records in %d bytes are not sorted: %v", n, memory, d.Err())
				}
			}
			if left, _ := os.ReadDir(path); len(left) > 0 {
				t.Errorf("files with a name: %v", left)
			}
			s.Close()
		}
	}
}

// TestBuffer: it returns what was written, from memory and from its file.
func TestBuffer(t *testing.T) {
	for _, d := range []*Dir{nil, New(t.Context(), Config{Path: t.TempDir(), Memory: 1000})} {
		b := d.Buffer()
		var want, got bytes.Buffer
		for i := range 1600 {
			_, err := io.MultiWriter(b, &want).Write(bytes.Repeat([]byte{byte(i)}, i))
			require.NoError(t, err)
		}
		n, err := b.WriteTo(&got)
		if err != nil || n != int64(want.Len()) || !bytes.Equal(got.Bytes(), want.Bytes()) {
			t.Errorf("%d of %d bytes: %v", n, want.Len(), err)
		}
		b.Close()
	}
}

// TestFailures: records or bytes are never lost or changed without an error, which names the directory.
func TestFailures(t *testing.T) {
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	path := t.TempDir()
	writes := 0
	full := func() error {
		if writes++; writes > 2 {
			return &os.PathError{Op: "write", Path: "x", Err: syscall.ENOSPC}
		}
		return nil
	}
	for _, c := range []struct {
		what   string
		ctx    context.Context
		cfg    Config
		damage bool
		want   eggs.Kind
	}{
		{"a full directory", t.Context(), Config{Path: path, Allow: full}, false, eggs.NoSpace},
		{"no directory", t.Context(), Config{Path: filepath.Join(path, "none")}, false, eggs.IO},
		{"a changed byte", t.Context(), Config{Path: path}, true, eggs.IO},
		{"a canceled job", canceled, Config{Path: path}, false, eggs.Canceled},
	} {
		c.cfg.Memory = 128
		damage := func(f *file) {
			if c.damage {
				_, err := f.f.WriteAt([]byte{4}, 1)
				require.NoError(t, err)
			}
		}
		writes = 0
		d := New(c.ctx, c.cfg)
		s := d.Sorter()
		for i := range uint64(100) {
			s.Add(Record{i})
		}
		damage(&s.file)
		all(s)
		s.Close()

		writes = 0
		b := New(c.ctx, c.cfg).Buffer()
		for range 10 {
			b.Write(make([]byte, 100)) // WriteTo repeats the error
		}
		damage(&b.file)
		_, err := b.WriteTo(io.Discard)
		b.Close()
		for _, err := range []error{d.Err(), err} {
			if eggs.KindOf(err) != c.want || c.want != eggs.Canceled && !strings.Contains(err.Error(), path) {
				t.Errorf("%s: %v", c.what, err)
			}
		}
	}
}
