package storecopy

import (
	"iter"

	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/spill"
)

type entries = iter.Seq2[*manifest.Entry, error]

// join visits each path of two sorted sequences, with nil for the one that lacks it.
func join(left, right entries, visit func(left, right *manifest.Entry) error) error {
	next, stop := iter.Pull2(left)
	defer stop()
	l, leftErr, _ := next()
	visitLeftBefore := func(r *manifest.Entry) error {
		for ; l != nil && (r == nil || manifest.Compare(l.Path, r.Path) < 0); l, leftErr, _ = next() {
			if err := visit(l, nil); err != nil {
				return err
			}
		}
		return leftErr
	}
	for r, err := range right {
		if err == nil {
			err = visitLeftBefore(r)
		}
		if err != nil {
			return err
		}
		var same *manifest.Entry
		if l != nil && l.Path == r.Path {
			same = l
			l, leftErr, _ = next()
		}
		if err := visit(same, r); err != nil {
			return err
		}
	}
	return visitLeftBefore(nil)
}

// subtract visits the strings of a that b lacks. The result counts only if their spill.Dir has no error afterwards.
func subtract(a, b *spill.Strings, visit func(string)) {
	next, stop := iter.Pull(b.Sorted())
	defer stop()
	other, more := next()
	for s := range a.Sorted() {
		for more && other < s {
			other, more = next()
		}
		if !more || other != s {
			visit(s)
		}
	}
}

// batch collects items, and processes them whenever it is full.
type batch[T any] struct {
	limit   int // items
	process func([]T) error

	items                     []T
	memoryBytes, contentBytes int64
}

// weigh counts an entry, which may be nil, of the item that is added next.
func (b *batch[T]) weigh(e *manifest.Entry) {
	if e == nil {
		return
	}
	const entryBytes, xattrBytes = 400, 48 // without their names and values
	b.memoryBytes += int64(entryBytes + len(e.Path) + len(e.Target))
	for _, x := range e.Xattrs {
		b.memoryBytes += int64(xattrBytes + len(x.Name) + len(x.Value))
	}
}

func (b *batch[T]) add(item T) error {
	b.items = append(b.items, item)
	if len(b.items) < b.limit && b.memoryBytes < batchMemoryBytes && b.contentBytes < batchContentBytes {
		return nil
	}
	return b.flush()
}

func (b *batch[T]) flush() error {
	items := b.items
	*b = batch[T]{limit: b.limit, process: b.process}
	if len(items) == 0 {
		return nil
	}
	return b.process(items)
}
