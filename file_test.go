package eggsfs

import (
	"bytes"
	"context"
	"io"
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
