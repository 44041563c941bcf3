package load

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"eggsfs/eggs"
)

const (
	bufferSize = 1 << 20 // bytes of each write and read of a large file
	pageSize   = 4 << 10 // bytes of each random read
	listPage   = 5000    // entries of a page of a listing
)

// open makes the folder of this run, or finds the one that Reuse names.
func (b *bench) open(ctx context.Context) (target, error) {
	name := cmp.Or(b.Keep+b.Reuse, fmt.Sprintf("bench-%d", time.Now().UnixNano()))
	if b.Dir != "" {
		f := &folder{b: b, top: filepath.Join(b.Dir, name)}
		if b.Reuse != "" {
			return f, nil
		}
		return f, f.prepare()
	}
	c, err := b.Connect(ctx)
	if err != nil {
		return nil, err
	}
	l := &library{b: b, c: c, name: name, ids: make([]eggs.InodeID, b.Count), large: make([]eggs.InodeID, b.Streams)}
	if b.Reuse != "" {
		err = l.find(ctx)
	} else {
		err = l.prepare(ctx)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return l, nil
}

// pattern returns bytes that are not all the same.
func pattern(size int) []byte {
	p := make([]byte, size)
	for i := range p {
		p[i] = byte(i * 7)
	}
	return p
}

func home(i int) string      { return "home" + strconv.Itoa(i) }
func fileName(i int) string  { return "f" + strconv.Itoa(i) }
func dirName(i int) string   { return "d" + strconv.Itoa(i) }
func largeName(s int) string { return "large" + strconv.Itoa(s) }

// readAll reads the s-th large file from start to end, and fails if a part is missing.
func (b *bench) readAll(ctx context.Context, p target, s int) error {
	f, err := p.open(ctx, s)
	if err != nil {
		return err
	}
	defer f.Close()
	buf := make([]byte, bufferSize)
	for off, end := int64(0), b.StreamMiB<<20; off < end; off += bufferSize {
		if n, err := f.ReadAt(buf, off); n < len(buf) {
			return fmt.Errorf("%s at %d: %d bytes of %d: %w", largeName(s), off, n, len(buf), err)
		}
	}
	return nil
}

// randomReads reads pages of the large files in random order, none twice.
func (b *bench) randomReads(p target) action {
	pages := int(b.StreamMiB<<20) / pageSize
	order := rand.New(rand.NewPCG(1, 2)).Perm(pages * b.Streams)
	files := make([]func() (large, error), b.Streams)
	for s := range files {
		files[s] = sync.OnceValues(func() (large, error) {
			f, err := p.open(context.Background(), s)
			if err == nil {
				b.opened(f)
			}
			return f, err
		})
	}
	return action{"random", min(b.RandomReads, len(order)), b.Callers, func(_ context.Context, i int) (int, error) {
		f, err := files[order[i]/pages]()
		if err != nil {
			return 0, err
		}
		buf := make([]byte, pageSize)
		off := int64(order[i]%pages) * pageSize
		if n, err := f.ReadAt(buf, off); n < len(buf) {
			return 0, fmt.Errorf("random read at %d: %d bytes of %d: %w", off, n, len(buf), err)
		}
		return 1, nil
	}}
}

// opened keeps f, to be closed at the end.
func (b *bench) opened(f io.Closer) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.files = append(b.files, f)
}
