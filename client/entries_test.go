package client

import (
	"context"
	"errors"
	"testing"

	"eggsfs/eggs"
)

// fakeDir is a directory whose entries have the cursors 1 to size.
type fakeDir struct {
	size, requests int
	failAt         int // the request that fails; 0: none
}

func (d *fakeDir) ReadDir(_ context.Context, _ eggs.InodeID, after uint64, limit int, _ bool) (
	page []Entry, owner eggs.InodeID, end bool, err error,
) {
	if d.requests++; d.requests == d.failAt {
		return nil, 0, false, eggs.Timeout
	}
	for ; len(page) < limit && after < uint64(d.size); after++ {
		page = append(page, Entry{Cursor: after + 1})
	}
	return page, 0, after == uint64(d.size), nil
}

// TestEntries: Entries yields each entry once and in order, and sends no request after the end, an error or a break.
func TestEntries(t *testing.T) {
	for name, test := range map[string]struct {
		dir                        fakeDir
		breakAt, entries, requests int
		err                        error
	}{
		"empty":         {requests: 1},
		"one full page": {dir: fakeDir{size: entriesPage}, entries: entriesPage, requests: 1},
		"three pages":   {dir: fakeDir{size: 2*entriesPage + 1}, entries: 2*entriesPage + 1, requests: 3},
		"break":         {dir: fakeDir{size: 2 * entriesPage}, breakAt: 5, entries: 5, requests: 1},
		"error": {
			dir: fakeDir{size: 3 * entriesPage, failAt: 2}, entries: entriesPage, requests: 2, err: eggs.Timeout,
		},
	} {
		var n int
		var failed error
		for e, err := range Entries(t.Context(), &test.dir, eggs.Root) {
			if failed = err; err != nil {
				continue
			}
			if n++; e.Cursor != uint64(n) {
				t.Fatalf("%s: entry %d has cursor %d", name, n, e.Cursor)
			}
			if n == test.breakAt {
				break
			}
		}
		if n != test.entries || test.dir.requests != test.requests || !errors.Is(failed, test.err) {
			t.Errorf("%s: %d entries in %d requests, error %v", name, n, test.dir.requests, failed)
		}
	}
}
