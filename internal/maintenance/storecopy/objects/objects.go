// Package objects is what package storecopy needs of an object store. It knows nothing of the objects' meaning.
package objects

import (
	"context"
	"io"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
)

// Object names an object. Its key is relative to the store's root, in the spelling of Key.
type Object struct {
	Key  string
	Size int64 // expected bytes; may be 0 for an object that fits into a temporary file
}

// Upload is an object with its content.
type Upload struct {
	Object
	Mtime time.Time // zero: now
	// Write produces the content. If it fails, the object is left out. A store may call it again.
	Write func(io.Writer) error
}

// Info is what a store knows about an object without sending it.
type Info struct {
	Size int64
	MD5  string // hexadecimal; "": unknown
}

// Store works on batches, since a call may cost the start of a process. No change is atomic: a call that fails may have
// done any part of its work, and may leave the objects that it writes truncated or absent. Except in Copy, an object
// that does not exist is skipped, and is no error.
type Store interface {
	// String names the store in messages.
	String() string
	// Put writes objects. It calls their Write concurrently, and goes on after one has failed.
	Put(ctx context.Context, uploads []Upload) error
	// Get calls read concurrently with the index and the content of each object. A failed transfer fails the read.
	Get(ctx context.Context, wanted []Object, read func(i int, content io.Reader)) error
	Stat(ctx context.Context, keys []string) (map[string]Info, error)
	// List visits the keys below dir, which is "" or ends with a slash, in any order.
	List(ctx context.Context, dir string, visit func(key string) error) error
	Copy(ctx context.Context, from, to string) error
	// CopyAll is Move that keeps the originals.
	CopyAll(ctx context.Context, from, to string, names []string) error
	// Move renames from+name to to+name for each name, and replaces what is there.
	Move(ctx context.Context, from, to string, names []string) error
	Delete(ctx context.Context, keys []string) error
	// Prune removes the empty directories at and below dir, if the store has directories.
	Prune(ctx context.Context, dir string) error
}

// Bytes returns the upload of a small object.
func Bytes(key string, content []byte) Upload {
	return Upload{Object: Object{key, int64(len(content))}, Write: func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	}}
}

const (
	// parallelBytes bounds the sizes of the files that are read or written at a time, and so their buffers.
	parallelBytes = 32 << 20
	// parallelFiles hides the round trips of small files.
	parallelFiles = 32
)

// Parallel calls do for 0 to n-1: many at a time for small sizes, and one at a time for large ones.
func Parallel(ctx context.Context, n int, size func(i int) int64, do func(i int)) error {
	var wg sync.WaitGroup
	room, next := semaphore.NewWeighted(parallelBytes), make(chan int, parallelFiles)
	for range min(n, parallelFiles) {
		wg.Go(func() {
			for i := range next {
				weight := min(size(i), parallelBytes)
				if room.Acquire(ctx, weight) == nil {
					do(i)
					room.Release(weight)
				}
			}
		})
	}
	for i := range n {
		next <- i
	}
	close(next)
	wg.Wait()
	return ctx.Err()
}
