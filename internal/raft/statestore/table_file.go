package statestore

import (
	"bufio"
	"errors"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// tableBuffer is how many bytes of a table are written at a time. Pebble writes 4 KiB, which takes a flush thousands of
// system calls. Where those are slow, a node does not stop in time.
const tableBuffer = 256 << 10

// tableFile is a table that Pebble writes, from start to end. It is not read until it is closed.
type tableFile struct {
	vfs.File
	buf *bufio.Writer
}

func newTableFile(f vfs.File, work *background) tableFile {
	return tableFile{f, bufio.NewWriterSize(countedWriter{f, work}, tableBuffer)}
}

func (f tableFile) Write(b []byte) (int, error) { return f.buf.Write(b) }

func (f tableFile) Sync() error {
	if err := f.buf.Flush(); err != nil {
		return err
	}
	return f.File.Sync()
}

func (f tableFile) SyncData() error {
	if err := f.buf.Flush(); err != nil {
		return err
	}
	return f.File.SyncData()
}

func (f tableFile) SyncTo(length int64) (fullSync bool, err error) {
	if err := f.buf.Flush(); err != nil {
		return false, err
	}
	return f.File.SyncTo(length)
}

func (f tableFile) Close() error { return errors.Join(f.buf.Flush(), f.File.Close()) }

// countedWriter counts what reaches a table's file: a store that writes is slow, not stuck.
type countedWriter struct {
	file vfs.File
	work *background
}

func (w countedWriter) Write(b []byte) (int, error) {
	n, err := w.file.Write(b)
	w.work.wrote.Add(int64(n))
	return n, err
}
