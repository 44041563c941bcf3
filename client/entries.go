package client

import (
	"context"
	"iter"

	"eggsfs/eggs"
)

// DirReader lists a directory page by page, as API.ReadDir describes. Every API is one.
type DirReader interface {
	ReadDir(ctx context.Context, dir eggs.InodeID, after uint64, limit int, attrs bool) (
		entries []Entry, owner eggs.InodeID, end bool, err error)
}

// entriesPage is how many entries Entries requests at a time.
const entriesPage = 1000

// Entries iterates over a directory in cursor order, without attributes. An error ends the sequence. The directory may
// be modified meanwhile: an entry that exists throughout is yielded exactly once.
func Entries(ctx context.Context, r DirReader, dir eggs.InodeID) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		for page, err := range EntryPages(ctx, r, dir, entriesPage, false) {
			if err != nil {
				yield(Entry{}, err)
			}
			for _, e := range page {
				if !yield(e, nil) {
					return
				}
			}
		}
	}
}

// EntryPages is Entries for callers that need attributes or process entries in batches. It yields non-empty pages of
// about limit entries, which the caller may modify.
func EntryPages(ctx context.Context, r DirReader, dir eggs.InodeID, limit int, attrs bool) iter.Seq2[[]Entry, error] {
	return func(yield func([]Entry, error) bool) {
		for after := uint64(0); ; {
			page, _, end, err := r.ReadDir(ctx, dir, after, limit, attrs)
			if err != nil {
				yield(nil, err)
				return
			}
			if len(page) == 0 {
				return
			}
			after = page[len(page)-1].Cursor
			if !yield(page, nil) || end {
				return
			}
		}
	}
}
