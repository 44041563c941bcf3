package eggsfs

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
)

// partReader is a file that takes a time-out to send more than a part.
type partReader struct{ *bytes.Reader }

func (r partReader) Close() error { return nil }

func (r partReader) ReadAt(p []byte, off int64) (int, error) {
	if len(p) > readPart {
		return 0, eggs.Timeout
	}
	return r.Reader.ReadAt(p, off)
}

// TestLargeRead: each call to the cluster has a time-out. ReadFile made one call for the whole file, and so failed for
// every file that takes longer than that.
func TestLargeRead(t *testing.T) {
	want := make([]byte, 2*readPart+5)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want)
	f := newFile(&FS{ctx: context.Background()}, "f", client.Attr{}, partReader{bytes.NewReader(want)})
	for _, x := range []struct {
		off, size, read int
		end             error
	}{
		{0, len(want), len(want), nil},
		{0, len(want) + 1, len(want), io.EOF},
		{5, 2 * readPart, 2 * readPart, nil},
		{readPart + 5, 2 * readPart, readPart, io.EOF},
		{1, 0, 0, nil},
		{len(want), 1, 0, io.EOF},
	} {
		got := make([]byte, x.size)
		n, err := f.ReadAt(got, int64(x.off))
		if n != x.read || err != x.end || !bytes.Equal(got[:n], want[x.off:x.off+n]) {
			t.Errorf("%d bytes from %d on: %d read, %v", x.size, x.off, n, err)
		}
	}
}

// lostReader is a file whose second MiB is lost.
type lostReader struct{ partReader }

func (r lostReader) ReadAt(p []byte, off int64) (int, error) {
	if off >= 1<<20 {
		return 0, eggs.IO
	}
	return r.partReader.ReadAt(p, off)
}

// TestCopyFromFile: io.Copy goes on from the position and advances it. No failure looks like the end of the file.
func TestCopyFromFile(t *testing.T) {
	want := make([]byte, 2<<20+5)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want)
	whole := partReader{bytes.NewReader(want)}
	for name, x := range map[string]struct {
		r         client.Reader
		from, end int
		err       error
	}{
		"all":            {whole, 0, len(want), nil},
		"the rest":       {whole, 7, len(want), nil},
		"beyond the end": {whole, len(want) + 1, len(want) + 1, nil},
		"lost content":   {lostReader{whole}, 7, 1 << 20, eggs.IO},
	} {
		f := newFile(&FS{ctx: context.Background()}, "f", client.Attr{}, x.r)
		_, _ = f.Seek(int64(x.from), io.SeekStart)
		var got bytes.Buffer
		n, err := io.Copy(&got, f)
		at, _ := f.Seek(0, io.SeekCurrent)
		if !errors.Is(err, x.err) || int(n) != x.end-x.from || int(at) != x.end {
			t.Errorf("%s: %d bytes up to %d: %v", name, n, at, err)
		} else if n > 0 && !bytes.Equal(got.Bytes(), want[x.from:x.end]) {
			t.Errorf("%s: other bytes", name)
		}
		f.Close()
		if _, err := io.Copy(&got, f); !errors.Is(err, fs.ErrClosed) {
			t.Errorf("%s, after Close: %v", name, err)
		}
	}
}
