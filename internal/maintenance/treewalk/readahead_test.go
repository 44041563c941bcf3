package treewalk_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treewalk"
)

// slowTree is a tree of directories in which each page takes a second. Every 50th directory is removed.
type slowTree struct {
	children map[eggs.InodeID][]client.Entry
	requests gauge
	unlisted gauge // directories whose first page was requested, and has not reached the walk
}

// add gives dir widths[0] subdirectories, each of these widths[1], and so on. Their order is not that of the names.
func (s *slowTree) add(dir eggs.InodeID, widths []int) {
	s.children[dir] = nil
	for i := 0; len(widths) > 0 && i < widths[0]; i++ {
		id := eggs.Root + eggs.InodeID(len(s.children))<<8
		e := client.Entry{Name: fmt.Sprint(widths[0] - i), Target: id, Cursor: uint64(i + 1)}
		s.children[dir] = append(s.children[dir], e)
		s.add(id, widths[1:])
	}
}

func (s *slowTree) ReadDir(_ context.Context, dir eggs.InodeID, after uint64, limit int, _ bool) (
	[]client.Entry, eggs.InodeID, bool, error,
) {
	if after == 0 {
		s.unlisted.add(1)
	}
	s.requests.work()
	if (dir-eggs.Root)>>8%50 == 49 {
		return nil, 0, false, eggs.NotExist
	}
	rest := s.children[dir][after:]
	return slices.Clone(rest[:min(limit, len(rest))]), 0, len(rest) <= limit, nil
}

// list appends the paths at and below dir in the order of ls. ahead may be nil.
func (s *slowTree) list(ctx context.Context, ahead *treewalk.ReadAhead, dir treewalk.Dir, paths []string) []string {
	var r client.DirReader = s
	if ahead != nil {
		r = ahead
	}
	var below []treewalk.Dir
	paths = append(paths, dir.Path)
	for page, err := range client.EntryPages(ctx, r, dir.ID, 1000, false) {
		if err != nil {
			paths = append(paths, err.Error())
		}
		for _, e := range page {
			below = append(below, treewalk.Dir{ID: e.Target, Path: dir.Path + "/" + e.Name})
		}
	}
	s.unlisted.add(-1)
	slices.SortFunc(below, func(a, b treewalk.Dir) int { return strings.Compare(a.Path, b.Path) })
	dirs := slices.Values(below)
	if ahead != nil {
		dirs = ahead.Dirs(dirs)
	}
	for d := range dirs {
		paths = s.list(ctx, ahead, d, paths)
	}
	return paths
}

// TestReadAhead: in trees of any shape, a walk keeps its order and its errors, is several times faster, and has a
// bounded number of pages in memory and in flight.
func TestReadAhead(t *testing.T) {
	for _, widths := range [][]int{{10, 10}, {3000}, {3, 300}, {20, 20, 20}, {40, 1, 1, 1, 1, 1, 1, 1, 1, 1}} {
		synctest.Test(t, func(t *testing.T) {
			s := &slowTree{children: map[eggs.InodeID][]client.Entry{}}
			s.add(eggs.Root, widths)
			start := time.Now()
			want := s.list(t.Context(), nil, treewalk.Dir{ID: eggs.Root}, nil)
			serial := time.Since(start)
			ahead := treewalk.NewReadAhead(t.Context(), s, false)
			defer ahead.Close()
			if got := s.list(t.Context(), ahead, treewalk.Dir{ID: eggs.Root}, nil); !slices.Equal(got, want) {
				t.Errorf("widths %v: the listing differs", widths)
			}
			took := time.Since(start) - serial
			t.Logf("widths %v: %v instead of %v", widths, took, serial)
			if took > serial/4 || s.unlisted.peak > 256+1 || s.requests.peak > 32+1 || s.unlisted.now != 0 {
				t.Errorf("widths %v: up to %d pages and %d requests; %d pages are unused",
					widths, s.unlisted.peak, s.requests.peak, s.unlisted.now)
			}
		})
	}
}
