package backup

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"

	"github.com/klauspost/compress/zstd"

	"eggsfs/eggs"
)

// Reader reads a backup from start to end: NextGroup, then Next until io.EOF, and so on until NextGroup returns io.EOF.
// Only then the backup is known to be whole. Other errors are of Kind Corrupt or IO.
type Reader struct {
	Header Header
	Totals Totals // of what was read

	z       *zstd.Decoder
	from    *bufio.Reader
	pairs   uint64
	pair    []byte
	inGroup bool // there may be more pairs of the present group
}

// NewReader reads the header. Close closes the reader, not from.
func NewReader(from io.Reader) (*Reader, error) {
	r := &Reader{}
	chunks, err := readHeader(from, &r.Header)
	if err != nil {
		return nil, err
	}
	if r.z, err = zstd.NewReader(chunks, zstd.WithDecoderConcurrency(1)); err != nil {
		return nil, unusable(err)
	}
	r.from = bufio.NewReaderSize(r.z, buffer)
	return r, nil
}

// readHeader fills h, and returns the reader of the chunks that follow.
func readHeader(from io.Reader, h *Header) (*chunkReader, error) {
	head := make([]byte, len(magic))
	if n, err := io.ReadFull(from, head); string(head[:n]) != magic {
		if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF {
			return nil, &eggs.Error{Op: "backup.Read", Kind: eggs.IO, Err: err}
		}
		return nil, eggs.E("backup.Read", eggs.Corrupt, "this is no backup of EggsFS")
	}
	u := &chunkReader{from: from}
	text, err := u.next()
	if err != nil {
		return nil, unusable(err)
	}
	if err := json.Unmarshal(text, h); err != nil {
		return nil, unusable(err)
	}
	return u, nil
}

// Close frees what the reader holds.
func (r *Reader) Close() { r.z.Close() }

// unusable returns why the backup is of no use. Here io.EOF is an error, too.
func unusable(err error) error {
	if e, ok := errors.AsType[*eggs.Error](err); ok {
		return e
	}
	return damaged("%w", err)
}

func (r *Reader) read(b []byte) error {
	if _, err := io.ReadFull(r.from, b); err != nil {
		return unusable(err)
	}
	return nil
}

func (r *Reader) u32() (uint32, error) {
	var b [4]byte
	err := r.read(b[:])
	return binary.BigEndian.Uint32(b[:]), err
}

// NextGroup begins the next group, after the one before was read to its end. io.EOF says that there is none, and that
// the backup is whole.
func (r *Reader) NextGroup() (eggs.GroupID, error) {
	if r.inGroup {
		return 0, eggs.E("backup.Read", eggs.Invalid, "the group before was not read to its end")
	}
	if r.Totals.Groups == eggs.Groups {
		if _, err := r.from.ReadByte(); err != io.EOF {
			return 0, unusable(err)
		}
		return 0, io.EOF
	}
	g, err := r.u32()
	if err != nil {
		return 0, err
	}
	if int(g) != r.Totals.Groups {
		return 0, damaged("group %d where %d should be", g, r.Totals.Groups)
	}
	r.inGroup, r.pairs = true, 0
	return eggs.GroupID(g), nil
}

// Next returns the next pair of the group, valid until the next call, or io.EOF after the last one.
func (r *Reader) Next() (k, v []byte, err error) {
	if !r.inGroup {
		return nil, nil, io.EOF
	}
	klen, err := r.u32()
	if err != nil {
		return nil, nil, err
	}
	vlen, err := r.u32()
	if err != nil {
		return nil, nil, err
	}
	if klen == endPairs {
		if vlen != uint32(r.pairs) {
			return nil, nil, damaged("group %d should have %d pairs and has %d", r.Totals.Groups, vlen, r.pairs)
		}
		r.inGroup = false
		r.Totals.Groups++
		return nil, nil, io.EOF
	}
	if klen == 0 || klen > maxKey || vlen > maxValue {
		return nil, nil, damaged("a key of %d bytes with a value of %d", klen, vlen)
	}
	n := int(klen) + int(vlen)
	if cap(r.pair) < n {
		r.pair = make([]byte, n)
	}
	r.pair = r.pair[:n]
	if err := r.read(r.pair); err != nil {
		return nil, nil, err
	}
	r.pairs++
	r.Totals.Pairs++
	r.Totals.Bytes += int64(n)
	return r.pair[:klen:klen], r.pair[klen:], nil
}

// Verify reads a whole backup and fails if it is not as it was written.
func Verify(from io.Reader) (Header, Totals, error) {
	return Scan(from, func(eggs.GroupID, []byte, []byte) {})
}

// Scan is Verify, and passes each pair to f. k and v are valid only during the call.
func Scan(from io.Reader, f func(g eggs.GroupID, k, v []byte)) (Header, Totals, error) {
	r, err := NewReader(from)
	if err != nil {
		return Header{}, Totals{}, err
	}
	defer r.Close()
	for {
		g, err := r.NextGroup()
		if err == io.EOF {
			return r.Header, r.Totals, nil
		}
		for err == nil {
			var k, v []byte
			if k, v, err = r.Next(); err == nil {
				f(g, k, v)
			}
		}
		if err != io.EOF { // the end of this group
			return r.Header, r.Totals, err
		}
	}
}
