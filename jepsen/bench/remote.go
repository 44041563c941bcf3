package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"eggsfs/jepsen/workload"
)

const (
	callSize = 1 << 20 // bytes of each read(2) and write(2) of a stream
	// A column is columnPiece bytes of every columnStride, as one of 16 columns of a Parquet file.
	columnPiece  = 256 << 10
	columnStride = 4 << 20
)

// transfer writes a file durably, or reads it and compares it with its content.
type transfer func(ctx context.Context, file item) error

// remote is one client of a system, with empty caches at first.
type remote struct {
	write, read, readColumn transfer
	close                   func()
}

// randomFiles returns files that can be neither compressed nor deduplicated.
func randomFiles(prefix string, count, size int) []item {
	var seed [32]byte
	copy(seed[:], prefix)
	source := rand.NewChaCha8(seed)
	files := make([]item, count)
	for i := range files {
		files[i] = item{path: fmt.Sprintf("%s-%03d", prefix, i), content: make([]byte, size)}
		_, _ = source.Read(files[i].content) // it never fails
	}
	return files
}

// expected is a writer that accepts only its own bytes, in order.
type expected []byte

func (x *expected) Write(p []byte) (int, error) {
	if !bytes.HasPrefix(*x, p) {
		return 0, errors.New("other bytes than were written")
	}
	*x = (*x)[len(p):]
	return len(p), nil
}

// verify fails unless fetch delivers exactly the content of the file.
func verify(file item, fetch func(io.Writer) error) error {
	rest := expected(file.content)
	if err := fetch(&rest); err != nil {
		return fmt.Errorf("read %s: %w", file.path, err)
	}
	if len(rest) > 0 {
		return fmt.Errorf("read %s: the last %d bytes are missing", file.path, len(rest))
	}
	return nil
}

// eachPiece calls read for the pieces of a file's column, in order.
func eachPiece(file item, read func(offset int64, piece item) error) error {
	for at := 0; at < len(file.content); at += columnStride {
		if err := read(int64(at), item{path: file.path, content: file.content[at:][:columnPiece]}); err != nil {
			return err
		}
	}
	return nil
}

// mountRemote makes a mount. A transfer whose context ends kills it, since nothing else ends a blocked system call.
func mountRemote(mount func() (system, func(), error)) (remote, error) {
	s, unmount, err := mount()
	if err != nil {
		return remote{}, err
	}
	daemon, _ := os.FindProcess(s.daemon) // it never fails on Unix
	opened := func(flags int, use func(*os.File, item) error) transfer {
		return func(ctx context.Context, file item) error {
			defer context.AfterFunc(ctx, func() { _ = daemon.Signal(syscall.SIGKILL) })()
			f, err := openFile(filepath.Join(s.dir, file.path), flags)
			if err != nil {
				return err
			}
			return errors.Join(use(f, file), f.Close())
		}
	}
	return remote{
		close: unmount,
		write: opened(os.O_WRONLY|os.O_CREATE|os.O_TRUNC, func(f *os.File, file item) error {
			for piece := range slices.Chunk(file.content, callSize) {
				if _, err := f.Write(piece); err != nil {
					return err
				}
			}
			return f.Sync()
		}),
		read: opened(os.O_RDONLY, func(f *os.File, file item) error { return readExactly(f, file) }),
		readColumn: opened(os.O_RDONLY, func(f *os.File, file item) error {
			return eachPiece(file, func(offset int64, piece item) error {
				return readExactly(io.NewSectionReader(f, offset, columnPiece), piece)
			})
		}),
	}, nil
}

// readExactly reads as many bytes as the file has, and compares them.
func readExactly(r io.Reader, file item) error {
	return verify(file, func(w io.Writer) error {
		size := len(file.content)
		_, err := io.CopyBuffer(w, io.LimitReader(r, int64(size)), make([]byte, min(size, callSize)))
		return err
	})
}

// s3Remote transfers each file in one request, without the retries by which an SDK would hide a failure.
func s3Remote(s3 workload.S3, stop func()) remote {
	return remote{
		close: stop,
		write: func(ctx context.Context, file item) error {
			return s3.Do(ctx, http.MethodPut, "/"+file.path, file.content, io.Discard)
		},
		read: func(ctx context.Context, file item) error {
			return verify(file, func(w io.Writer) error { return s3.Do(ctx, http.MethodGet, "/"+file.path, nil, w) })
		},
	}
}
