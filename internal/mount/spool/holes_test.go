package spool

import (
	"bytes"
	"testing"

	"eggsfs/eggs"
)

// runLog records what a writer receives: the lengths of data runs, and those of zero runs as negative numbers.
type runLog struct {
	plainWriter
	all []int64
}

func (*runLog) ID() eggs.InodeID { return 0 }

func (r *runLog) add(n int64) {
	if last := len(r.all) - 1; last >= 0 && (r.all[last] < 0) == (n < 0) {
		r.all[last] += n
		return
	}
	r.all = append(r.all, n)
}

func (r *runLog) Write(p []byte) (int, error) {
	r.add(int64(len(p)))
	return len(p), nil
}

func (r *runLog) WriteZeros(n int64) error {
	r.add(-n)
	return nil
}

// Holes are preserved however a program creates them, and use no space in spill files.
func TestHolesStay(t *testing.T) {
	const gib = 1 << 30
	data := bytes.Repeat([]byte("x"), mib)
	at := func(off int64) func(*File, *runLog) error {
		return func(c *File, r *runLog) error {
			return c.Write(data, off, func() (Writer, error) { return r, nil })
		}
	}
	size := func(n int64) func(*File, *runLog) error {
		return func(c *File, _ *runLog) error { return c.Truncate(n) }
	}
	for _, c := range []struct {
		says  string
		steps []func(*File, *runLog) error
		want  []int64
		spill int64
	}{
		{"truncate -s", []func(*File, *runLog) error{size(64 * gib)}, []int64{-64 * gib}, 0},
		{"cp --sparse", []func(*File, *runLog) error{at(0), at(5 * gib), size(9 * gib)}, []int64{mib, mib - 5*gib, mib, mib - 4*gib}, 0},
		{
			"qemu-img create, and a guest",
			[]func(*File, *runLog) error{size(64 * gib), at(40 * gib), at(gib)},
			[]int64{-gib, mib, mib - 39*gib, mib, mib - 24*gib},
			2 * mib,
		},
	} {
		lim := testLimits(t, 16<<10)
		body, w := &File{lim: lim}, &runLog{}
		for _, step := range c.steps {
			if err := step(body, w); err != nil {
				t.Fatal(c.says, err)
			}
		}
		if lim.spill.Load() != c.spill {
			t.Errorf("%s: %d bytes in local files, want %d", c.says, lim.spill.Load(), c.spill)
		}
		if err := body.Send(w); err != nil {
			t.Fatal(c.says, err)
		}
		if len(w.all) != len(c.want) {
			t.Fatalf("%s: %v, want %v", c.says, w.all, c.want)
		}
		for i := range c.want {
			if w.all[i] != c.want[i] {
				t.Errorf("%s: %v, want %v", c.says, w.all, c.want)
			}
		}
		body.Release()
	}
}
