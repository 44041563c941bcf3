package eggsfs

import (
	"context"
	"io"
	"io/fs"
	"path"
	"sync"
	"sync/atomic"

	"eggsfs/client"
)

// readPart is how many bytes one call asks the cluster for. Config.Timeout is the time for one call, so a large file
// gets more time than a small one.
const readPart = 4 << 20

// openFile is a file that is open for reading.
type openFile struct {
	f      *FS
	info   info
	path   string
	r      client.Reader
	stop   func() bool // stops watching the context
	closed atomic.Bool

	mu  sync.Mutex
	off int64 // of the next Read
}

var (
	_ io.ReaderAt   = (*openFile)(nil)
	_ io.ReadSeeker = (*openFile)(nil)
)

func newFile(f *FS, name string, a client.Attr, r client.Reader) *openFile {
	return &openFile{
		f: f, info: info{path.Base(name), a}, path: name, r: r,
		stop: context.AfterFunc(f.ctx, func() { r.Close() }), // which cancels pending reads
	}
}

// Stat describes the file as it was when it was opened.
func (o *openFile) Stat() (fs.FileInfo, error) { return &o.info, nil }

// Close cancels pending reads.
func (o *openFile) Close() error {
	if o.closed.Swap(true) {
		return o.errClosed("close")
	}
	o.stop()
	return o.r.Close()
}

func (o *openFile) Read(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(p) == 0 {
		return 0, nil
	}
	n, err := o.ReadAt(p, o.off)
	o.off += int64(n)
	return n, err
}

func (o *openFile) ReadAt(p []byte, off int64) (n int, err error) {
	if o.closed.Load() {
		return 0, o.errClosed("read")
	}
	for {
		var k int
		k, err = o.r.ReadAt(p[n:min(n+readPart, len(p))], off+int64(n))
		if n += k; err != nil || n == len(p) {
			break
		}
	}
	switch {
	case err == nil || err == io.EOF:
		return n, err
	case o.closed.Load(): // which ended the read
		return n, o.errClosed("read")
	}
	return n, o.f.fail("read", o.path, err)
}

func (o *openFile) Seek(offset int64, whence int) (int64, error) {
	if o.closed.Load() {
		return 0, o.errClosed("seek")
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	switch whence {
	case io.SeekStart:
	case io.SeekCurrent:
		offset += o.off
	case io.SeekEnd:
		offset += o.r.Size()
	default:
		offset = -1
	}
	if offset < 0 {
		return 0, &fs.PathError{Op: "seek", Path: o.path, Err: fs.ErrInvalid}
	}
	o.off = offset
	return offset, nil
}

func (o *openFile) errClosed(op string) error {
	return &fs.PathError{Op: op, Path: o.path, Err: fs.ErrClosed}
}
