package spool

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/fstest"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

func testLimits(t *testing.T, file int64) *Limits {
	return &Limits{FileMemory: file, TotalMemory: 1 << 30, SpillDir: t.TempDir(), SpillMax: 1 << 30}
}

// After any sequence of operations, a file must read back and be published like a byte slice. The memory limit is small
// enough to cause every transition between memory, stream and overlay.
func TestFileMatchesModel(t *testing.T) {
	needs.Time(t)
	m := fstest.NewMemory()
	for seed := range seed.Runs(t, 12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 1))
			lim := testLimits(t, 16<<10)
			c := &File{lim: lim}
			var model []byte
			open := func() (Writer, error) { return newPlainWriter(t, m, fmt.Sprint("f", seed)) }
			for step := range 120 {
				drive(t, r, c, &model, open)
				if c.size != int64(len(model)) {
					t.Fatalf("step %d: size %d, want %d", step, c.size, len(model))
				}
				got := make([]byte, len(model)+10)
				if n, err := c.Read(got, 0); err != nil || n != len(model) || !bytes.Equal(got[:n], model) {
					t.Fatalf("step %d: read wrong bytes, n %d of %d, %v", step, n, len(model), err)
				}
				if step%40 == 39 {
					check(t, m, c, model, open)
				}
			}
			c.Release()
			if lim.memory.Load() != 0 || lim.spill.Load() != 0 {
				t.Fatalf("%d bytes of memory and %d of disk leak", lim.memory.Load(), lim.spill.Load())
			}
		})
	}
}

func drive(
	t *testing.T, r *rand.Rand, c *File, model *[]byte, open func() (Writer, error),
) {
	size := len(*model)
	put := func(off, n int) {
		p := fstest.Pattern(n, byte(r.Uint32()))
		require.NoError(t, c.Write(p, int64(off), open))
		if off+n > len(*model) {
			*model = append(*model, make([]byte, off+n-len(*model))...)
		}
		copy((*model)[off:], p)
	}
	switch k := r.IntN(20); {
	case k < 12:
		put(size, 1+r.IntN(5000))
	case k < 14:
		put(r.IntN(size+1), 1+r.IntN(9000))
	case k < 15:
		put(size+r.IntN(20000), 1+r.IntN(100))
	case k < 16:
		put(size+maxGap+r.IntN(4000), 1+r.IntN(100))
	case k < 18:
		n := r.IntN(size + 5000)
		if r.IntN(8) == 0 {
			n = 0
		}
		require.NoError(t, c.Truncate(int64(n)))
		if n <= size {
			*model = (*model)[:n:n]
		} else {
			*model = append(*model, make([]byte, n-size)...)
		}
	case size > 0:
		off, n := r.IntN(size), 1+r.IntN(9000)
		require.NoError(t, c.Zero(int64(off), int64(n)))
		clear((*model)[off:min(off+n, size)])
	}
}

// check publishes, compares, and leaves the published bytes as the base.
func check(
	t *testing.T, m *fstest.Memory, c *File, model []byte, open func() (Writer, error),
) {
	w := c.stream
	if w == nil {
		var err error
		if w, err = open(); err != nil {
			t.Fatal(err)
		}
	}
	require.NoError(t, c.Send(w))
	if _, err := w.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	f, err := m.Open(t.Context(), w.ID())
	require.NoError(t, err)
	got := make([]byte, f.Size())
	if len(got) > 0 {
		if _, err := f.ReadAt(got, 0); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(got, model) {
		t.Fatalf("published %d wrong bytes, want %d", len(got), len(model))
	}
	c.Rebase(plainBase{f}, 1<<62)
}

// A file must not fill the mount's disk or keep a close busy for hours.
func TestLimits(t *testing.T) {
	lim := testLimits(t, 64<<10)
	lim.SpillMax = 1 << 20
	c := &File{lim: lim}
	defer c.Release()
	if err := c.Write([]byte("x"), maxHole+1, nil); eggs.KindOf(err) != eggs.TooLarge {
		t.Fatal(err)
	}
	if err := c.Truncate(maxHole + 1); eggs.KindOf(err) != eggs.TooLarge {
		t.Fatal(err)
	}
	require.NoError(t, c.Truncate(11<<20))
	require.NoError(t, c.Write([]byte("x"), 10<<20, nil))
	if err := c.Write(make([]byte, 1<<20), 0, nil); eggs.KindOf(err) != eggs.NoSpace {
		t.Fatal(err)
	}
	if got := make([]byte, 1); true {
		if n, err := c.Read(got, 10<<20); n != 1 || err != nil || got[0] != 'x' {
			t.Fatal(n, err, got)
		}
	}
}
