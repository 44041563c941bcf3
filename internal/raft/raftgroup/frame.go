package raftgroup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"eggsfs/eggs"
)

// The kinds of frame. doc.go has their bodies.
const (
	frameHello      byte = 1 // the dialer's first frame
	frameWelcome    byte = 2 // the listener's first frame
	frameTable      byte = 3 // who leads what; no answer
	framePing       byte = 4
	frameHeartbeats byte = 5 // heartbeats of many groups; each is answered by its own id
	frameAppend     byte = 6
	frameVote       byte = 7
	framePreVote    byte = 8
	frameTimeoutNow byte = 9
	frameTermCheck  byte = 10 // are your terms of these groups still these?
	frameSnapshot   byte = 11 // on a connection of its own; the snapshot's bytes follow
	frameDone       byte = 12 // the answer to the request with this id
	frameFailed     byte = 13 // its failure, as text

	frameLargeSnapshot byte = 14 // as frameSnapshot, without a size. Since version 10
	frameRelay         byte = 15 // leaders and failed nodes, for a node that has subscribed; no answer
)

// frameSums is the polynomial of a frame's checksum.
var frameSums = crc32.MakeTable(crc32.Castagnoli)

// frameHeader is what precedes the body of every frame:
//
//	u32 length of all that follows   u32 CRC32C of all that follows the CRC
//	u8 kind   u8 zero   u16 group   u64 id
//
// all little-endian.
const (
	frameHeader = 20
	frameFixed  = 16 // of it, counted by the length
)

type frame struct {
	kind  byte
	group eggs.GroupID
	id    uint64
	body  []byte
}

var errMalformed = errors.New("malformed frame")

// appendFrame appends a whole frame to b; fill appends the body and may be nil.
func appendFrame(
	b []byte, kind byte, group eggs.GroupID, id uint64, fill func([]byte) []byte,
) []byte {
	at := len(b)
	b = append(b, 0, 0, 0, 0, 0, 0, 0, 0, kind, 0, byte(group), byte(group>>8))
	b = binary.LittleEndian.AppendUint64(b, id)
	if fill != nil {
		b = fill(b)
	}
	rest := b[at+8:]
	binary.LittleEndian.PutUint32(b[at:], uint32(len(rest)+4))
	binary.LittleEndian.PutUint32(b[at+4:], crc32.Checksum(rest, frameSums))
	return b
}

// readFrame reads one frame of at most limit bytes of body. The body is the
// frame's own. An error that is errMalformed says what is wrong with it.
func readFrame(r io.Reader, limit int) (frame, error) {
	var h [frameHeader]byte
	if _, err := io.ReadFull(r, h[:]); err != nil {
		return frame{}, err
	}
	n := binary.LittleEndian.Uint32(h[:])
	if n < frameFixed || n > uint32(limit+frameFixed) {
		return frame{}, fmt.Errorf("%w: length %d", errMalformed, n)
	}
	f := frame{
		kind:  h[8],
		group: eggs.GroupID(binary.LittleEndian.Uint16(h[10:])),
		id:    binary.LittleEndian.Uint64(h[12:]),
	}
	f.body = make([]byte, n-frameFixed)
	if _, err := io.ReadFull(r, f.body); err != nil {
		return frame{}, err
	}
	sum := crc32.Update(crc32.Checksum(h[8:], frameSums), frameSums, f.body)
	if want := binary.LittleEndian.Uint32(h[4:]); sum != want {
		return frame{}, fmt.Errorf("%w: checksum %08x, wanted %08x", errMalformed, sum, want)
	}
	if h[9] != 0 || f.group >= eggs.Groups {
		return frame{}, fmt.Errorf("%w: group %d", errMalformed, f.group)
	}
	return f, nil
}
