package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"eggsfs/internal/backoff"
)

// campusRoundTrip is long enough that a walk's time is mostly that of its queries.
const campusRoundTrip = 5 * time.Millisecond

// walkShapes are trees of about 800 directories, by the number of subdirectories on each level.
var walkShapes = []struct {
	key, label string
	widths     []int
}{
	{"wide", "two levels", []int{20, 39}},
	{"bushy", "four levels", []int{5, 5, 5, 5}},
	{"chunks", "the layout of a Zarr array", []int{400, 1}},
}

// walks is one trial of a cold find in each shape of tree, on a distant mount.
func (e *env) walks(ctx context.Context, part string, r *running) error {
	s, err := r.renewable()
	if err != nil {
		return err
	}
	defer s.close()
	dirs := map[string]int64{}
	for _, shape := range walkShapes {
		if dirs[shape.key], err = makeLevels(filepath.Join(s.dir, shape.key), shape.widths); err != nil {
			return err
		}
	}
	if err := e.setRoundTrip("walks", part, campusRoundTrip); err != nil {
		return err
	}
	for _, shape := range walkShapes {
		if err := s.renew(); err != nil {
			return err
		}
		backoff.Sleep(ctx, afterUnmount)
		want := dirs[shape.key]
		e.task(ctx, part, s.system, task{
			key: "walk." + shape.key, label: "cold find, " + shape.label, size: size{dirs: want},
			args: []string{"find", filepath.Join(s.dir, shape.key)},
			check: func(out []byte) error {
				if n := int64(bytes.Count(out, []byte("\n"))); n != want {
					return fmt.Errorf("find has found %d directories of %d", n, want)
				}
				return nil
			},
		})
	}
	return nil
}

// makeLevels makes a directory with so many subdirectories on each level below it, and counts them all.
func makeLevels(top string, widths []int) (made int64, err error) {
	if err := os.Mkdir(top, 0o755); err != nil {
		return 0, err
	}
	for i := 0; len(widths) > 0 && i < widths[0]; i++ {
		n, err := makeLevels(filepath.Join(top, strconv.Itoa(i)), widths[1:])
		if err != nil {
			return 0, err
		}
		made += n
	}
	return made + 1, nil
}
