package wire

import (
	"encoding/binary"
	"fmt"
	"io"

	"eggsfs/eggs"
)

const (
	// PlainBlockMagic is what a client writes first on a block connection without TLS. The listener removes it before
	// the block server reads.
	PlainBlockMagic = "EGGSBLK1"
	// MaxBlockFrame is the greatest size of a header of the block protocol, in bytes. A listing of a thousand blocks
	// has half of that.
	MaxBlockFrame = 64 << 10
)

// Limits of PutBlocks.
const (
	// MaxJoinedPuts is the most blocks. Their certificates, and their errors, fit MaxBlockFrame.
	MaxJoinedPuts = 128
	// MaxJoinedBlock is the size in bytes of the largest block. A disk gives a larger one a file of its own.
	MaxJoinedBlock = 508 << 10
	// JoinedSyncBytes is how much a disk stores with one sync, counting a page more for each block. A longer request
	// gains nothing.
	JoinedSyncBytes = 2 << 20
)

// PutPayload returns how many bytes follow the header of a request that puts these blocks.
func PutPayload(certs ...*Certificate) (n int64) {
	const checksum = 4 // bytes for each page
	for _, c := range certs {
		size := int64(c.GetSize())
		n += size + (size+eggs.PageSize-1)/eggs.PageSize*checksum
	}
	return n
}

// AppendBlockFrame appends a frame to b, for callers that write it together with the data that follows.
func AppendBlockFrame(b []byte, m Message) ([]byte, error) {
	n := m.SizeVT()
	if n > MaxBlockFrame {
		return b, eggs.E("wire.WriteBlockFrame", eggs.TooLarge, fmt.Sprintf(
			"a header of %d bytes; the limit is %d", n, MaxBlockFrame))
	}
	at := len(b)
	b = grow(b, lenBytes+n)[:at+lenBytes+n]
	binary.LittleEndian.PutUint32(b[at:], uint32(n))
	if _, err := m.MarshalToSizedBufferVT(b[at+lenBytes:]); err != nil {
		return b[:at], &eggs.Error{Op: "wire.WriteBlockFrame", Kind: eggs.Invalid, Err: err}
	}
	return b, nil
}

// WriteBlockFrame writes one header in one write.
func WriteBlockFrame(w io.Writer, m Message) error {
	buf := obtain(0)
	defer release(buf)
	b, err := AppendBlockFrame(*buf, m)
	*buf = b
	if err != nil {
		return err
	}
	_, err = w.Write(b)
	return err
}

// ReadBlockFrame reads one header and nothing beyond it. It fails with the stream's own error (io.EOF between frames),
// TooLarge, or Invalid.
func ReadBlockFrame(r io.Reader, m Message) error {
	buf := obtain(lenBytes)
	defer release(buf)
	if _, err := io.ReadFull(r, *buf); err != nil {
		return err
	}
	if string(*buf) == wrongPort[:lenBytes] {
		return eggs.E("wire.ReadBlockFrame", eggs.Invalid, "the node requires TLS for blocks: set --block-tls on")
	}
	n := binary.LittleEndian.Uint32(*buf)
	if n > MaxBlockFrame {
		return eggs.E("wire.ReadBlockFrame", eggs.TooLarge, fmt.Sprintf(
			"a header of %d bytes; the limit is %d", n, MaxBlockFrame))
	}
	body := obtain(int(n))
	defer release(body)
	if _, err := io.ReadFull(r, *body); err != nil {
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return err
	}
	if err := m.UnmarshalVT(*body); err != nil {
		return &eggs.Error{Op: "wire.ReadBlockFrame", Kind: eggs.Invalid, Err: err}
	}
	return nil
}

// MaxLabeled is how many blocks ListBlocks.labeled may name. Each costs a seek, so a spinning disk answers in a second.
const MaxLabeled = 100
