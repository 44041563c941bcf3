package backup

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"

	"eggsfs/eggs"
)

// maxChunk is the size of a chunk in bytes. A reader has a whole chunk in memory, to check it before it returns any
// of it.
const maxChunk = 1 << 20

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// chunkWriter writes a file in chunks, each with its checksum.
type chunkWriter struct {
	to   io.Writer
	n    uint32
	head [8]byte
}

// sumOf returns the checksum of a chunk. The number is part of it, so that no chunk can take the place of another.
func sumOf(n uint32, b []byte) uint32 {
	return crc32.Update(crc32.Checksum(binary.BigEndian.AppendUint32(nil, n), castagnoli), castagnoli, b)
}

func (c *chunkWriter) put(b []byte) error {
	binary.BigEndian.PutUint32(c.head[:], uint32(len(b)))
	binary.BigEndian.PutUint32(c.head[4:], sumOf(c.n, b))
	c.n++
	_, err := c.to.Write(c.head[:])
	if err == nil {
		_, err = c.to.Write(b)
	}
	return err
}

func (c *chunkWriter) Write(b []byte) (int, error) {
	for done := 0; done < len(b); {
		piece := b[done:min(done+maxChunk, len(b))]
		if err := c.put(piece); err != nil {
			return done, err
		}
		done += len(piece)
	}
	return len(b), nil
}

// Close writes the empty chunk that ends the file.
func (c *chunkWriter) Close() error { return c.put(nil) }

// chunkReader reads what a chunkWriter wrote. It returns io.EOF after the last chunk of a good file, otherwise an
// error of Kind Corrupt or IO.
type chunkReader struct {
	from io.Reader
	n    uint32
	buf  []byte
	left []byte
	err  error
}

func damaged(format string, a ...any) error {
	return &eggs.Error{
		Op: "backup.Read", Kind: eggs.Corrupt, Err: fmt.Errorf("the file is damaged: "+format, a...),
	}
}

// readWhole is io.ReadFull, but an early end is an error of Kind Corrupt.
func readWhole(from io.Reader, b []byte) error {
	switch _, err := io.ReadFull(from, b); err {
	case nil:
		return nil
	case io.EOF, io.ErrUnexpectedEOF:
		return eggs.E("backup.Read", eggs.Corrupt, "the file ends too early: it was cut off")
	default:
		return &eggs.Error{Op: "backup.Read", Kind: eggs.IO, Err: err}
	}
}

// next returns the next chunk, valid until the call after it.
func (u *chunkReader) next() ([]byte, error) {
	var head [8]byte
	if err := readWhole(u.from, head[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > maxChunk {
		return nil, damaged("piece %d has %d bytes", u.n, n)
	}
	if cap(u.buf) < int(n) {
		u.buf = make([]byte, n)
	}
	u.buf = u.buf[:n]
	if err := readWhole(u.from, u.buf); err != nil {
		return nil, err
	}
	if want, got := binary.BigEndian.Uint32(head[4:]), sumOf(u.n, u.buf); want != got {
		return nil, damaged("the checksum of piece %d is %08x and should be %08x", u.n, got, want)
	}
	u.n++
	if n == 0 {
		if _, err := io.ReadFull(u.from, head[:1]); err != io.EOF {
			return nil, damaged("something follows its end")
		}
		return nil, io.EOF
	}
	return u.buf, nil
}

func (u *chunkReader) Read(p []byte) (int, error) {
	for len(u.left) == 0 && u.err == nil {
		u.left, u.err = u.next()
	}
	if u.err != nil {
		return 0, u.err
	}
	n := copy(p, u.left)
	u.left = u.left[n:]
	return n, nil
}
