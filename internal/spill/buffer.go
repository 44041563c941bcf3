package spill

import (
	"errors"
	"hash/crc32"
	"io"
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errChanged = errors.New("it does not contain what was written")
)

// copyBytes is the size of the reads of a Buffer's file.
const copyBytes = 1 << 20

// Buffer holds a sequence of bytes. It is for one goroutine at a time.
type Buffer struct {
	file file
	crc  uint32 // of the file
	tail []byte // what follows the file
}

// Buffer returns an empty Buffer, to be closed.
func (d *Dir) Buffer() *Buffer { return &Buffer{file: file{dir: d}} }

// Write appends p.
func (b *Buffer) Write(p []byte) (int, error) {
	b.tail = append(b.tail, p...)
	if d := b.file.dir; d.spills(len(b.tail)) {
		if !b.file.append(b.tail) {
			b.tail = nil
			return 0, d.Err()
		}
		b.crc, b.tail = crc32.Update(b.crc, castagnoli, b.tail), b.tail[:0]
	}
	return len(p), nil
}

// WriteTo writes the whole content to w. After an error, what w has received is unusable.
func (b *Buffer) WriteTo(w io.Writer) (written int64, err error) {
	piece, crc := make([]byte, min(b.file.size, copyBytes)), uint32(0)
	for written < b.file.size {
		piece = piece[:min(b.file.size-written, copyBytes)]
		if !b.file.readAt(piece, written) {
			return written, b.file.dir.Err()
		}
		crc = crc32.Update(crc, castagnoli, piece)
		n, err := w.Write(piece)
		if written += int64(n); err != nil {
			return written, err
		}
	}
	if crc != b.crc {
		b.file.dir.ok(errChanged)
	}
	if err := b.file.dir.Err(); err != nil {
		return written, err
	}
	n, err := w.Write(b.tail)
	return written + int64(n), err
}

// Close frees the content. The Buffer is empty afterwards, and may be used again.
func (b *Buffer) Close() {
	b.file.close()
	b.crc, b.tail = 0, nil
}
