package client_test

import (
	"bytes"
	"fmt"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/erasure"
	"eggsfs/internal/mount/spool"
	"eggsfs/internal/testing/memcluster"
)

// copyCounter is a writer that counts the bytes that are copied to it.
type copyCounter struct {
	sharingWriter
	copied int
}

type sharingWriter interface {
	spool.Writer
	WriteShared(*erasure.Buffer) bool
}

func (u *copyCounter) Write(p []byte) (int, error) {
	u.copied += len(p)
	return u.sharingWriter.Write(p)
}

// A mount's buffer is uploaded without a copy. What either side does afterwards does not reach the other.
func TestWriteShared(t *testing.T) {
	const size = 110_000
	c := memcluster.New(t, memcluster.Config{}).Client()
	data := content(size)
	other := bytes.Repeat([]byte{0xee}, size)
	limits := &spool.Limits{FileMemory: 1 << 20, TotalMemory: 1 << 20}
	for i, change := range []func(f *spool.File) error{
		func(*spool.File) error { return nil },
		func(f *spool.File) error { return f.Write(other[:10], 5, nil) },
		func(f *spool.File) error { return f.Write(other[:10], size, nil) },
		func(f *spool.File) error { return f.Zero(5, 10) },
		func(f *spool.File) error { return f.Truncate(5) },
		func(f *spool.File) error { f.Reset(); return f.Write(other, 0, nil) },
	} {
		for _, more := range []string{"", "more"} {
			created, err := c.Create(bg, eggs.Root, fmt.Sprint(i, more), client.CreateOptions{})
			must(t, err)
			w, f := &copyCounter{sharingWriter: created.(sharingWriter)}, spool.New(limits)
			must(t, f.Write(data, 0, nil))
			must(t, f.Send(w))
			if w.copied != 0 {
				t.Errorf("%d bytes were copied", w.copied)
			}
			must(t, change(&f))
			held := func() []byte {
				p := make([]byte, f.Size())
				_, err := f.Read(p, 0)
				must(t, err)
				return p
			}
			before := held()
			mustWrite(t, w, []byte(more))
			_, err = w.Close(bg)
			must(t, err)
			r, err := c.Open(bg, w.ID())
			must(t, err)
			got := make([]byte, r.Size())
			_, err = r.ReadAt(got, 0)
			must(t, err)
			r.Close()
			if string(got) != string(data)+more || !bytes.Equal(held(), before) {
				t.Errorf("change %d, then %q: wrong bytes", i, more)
			}
			f.Release()
		}
	}
}
