package spool

import (
	"context"
	"io"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/erasure"
	"eggsfs/internal/model/share"
	"eggsfs/internal/testing/fstest"
)

// plainBase is a Base without spans to share.
type plainBase struct{ io.ReaderAt }

func (plainBase) Close() error                   { return nil }
func (plainBase) ID() eggs.InodeID               { return 0 }
func (plainBase) Source() (*share.Source, error) { return nil, eggs.Unsupported }

// plainWriter is a Writer that gets every byte by Write.
type plainWriter struct {
	client.Writer
	unused
}

// unused supplies the methods that no test calls. It embeds them one level deeper than the others.
type unused struct{ Writer }

func newPlainWriter(t *testing.T, m *fstest.Memory, name string) (Writer, error) {
	w, err := m.Create(t.Context(), eggs.Root, name, client.CreateOptions{})
	return &plainWriter{Writer: w}, err
}

func (*plainWriter) WriteShared(*erasure.Buffer) bool { return false }
func (*plainWriter) Source() (*share.Source, error)   { return nil, eggs.Unsupported }
func (*plainWriter) Save(context.Context) error       { return nil }
func (*plainWriter) EndSpan() error                   { return nil }
func (*plainWriter) Flush() error                     { return nil }

func (w *plainWriter) WriteZeros(n int64) error {
	_, err := w.Write(make([]byte, n))
	return err
}
