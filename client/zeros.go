package client

import (
	"bytes"
	"context"
	"encoding/binary"

	"eggsfs/eggs"
	"eggsfs/internal/erasure"
	"eggsfs/wire"
)

// zeros is a piece of any run of zeros; nobody writes to it.
var zeros [1 << 20]byte

// zeroPage is the checksum of a page of zeros, as it is sent.
var zeroPage = binary.LittleEndian.AppendUint32(nil, erasure.CRC(zeros[:eggs.PageSize]))

// onlyZeros reports whether a block holds nothing but zeros. pages are its checksums: the first one tells other blocks
// apart already.
func onlyZeros(pages []byte, cells [][]byte) bool {
	for ; len(pages) > 0; pages = pages[len(zeroPage):] {
		if !bytes.HasPrefix(pages, zeroPage) {
			return false
		}
	}
	for _, cell := range cells {
		for len(cell) > 0 {
			n := min(len(cell), len(zeros))
			if &cell[0] != &zeros[0] && !bytes.Equal(cell[:n], zeros[:n]) {
				return false
			}
			cell = cell[n:]
		}
	}
	return true
}

// putZeros has a disk write a block of zeros, without sending them. Kind Unsupported when its node is of the first
// release.
func (c *Client) putZeros(ctx context.Context, cert *wire.Certificate) (*wire.Proof, error) {
	var proof *wire.Proof
	err := c.onDisk(ctx, diskRequest{op: "PutZeros", disk: certOf(cert)}, func(b *blockConn) (bool, error) {
		reply, err := b.exchange(&wire.BlockRequest{Op: &wire.BlockRequest_Zeros{
			Zeros: &wire.PutZeros{Certificate: cert},
		}}, proofStall)
		if err != nil {
			return false, err
		}
		if err := refusedBy(reply); err != nil {
			return false, err
		}
		if p := reply.Proof; p == nil || p.Disk != cert.Disk || p.Block != cert.Block {
			return false, eggs.E("client.PutZeros", eggs.Unavailable, "the proof is another block's")
		}
		proof = reply.Proof
		return true, nil
	})
	if err == nil {
		c.count.blocksPut.Add(1)
	}
	return proof, err
}
