package client

import (
	"context"
	"fmt"
	"io"
	"net"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/erasure"
	"eggsfs/wire"
)

// Limits of block connections.
const (
	blockIdle   = 30 * time.Second // an unused connection is closed after this
	blockSpare  = 32               // unused connections kept to one address: two streams of 10+4
	writeStall  = 5 * time.Second  // a disk that takes no more bytes for so long has failed
	proofStall  = 10 * time.Second // the same for one that does not make them durable
	readStall   = 4 * time.Second  // the same for one that sends no bytes: a rebuild is faster
	writeChunk  = 4 << 20          // bytes for which writeStall holds
	readWindow  = 256 << 10        // bytes checked and copied while a processor's cache has them
	refusalTime = 200 * time.Millisecond
)

// Pauses before a request is repeated that was answered with Busy. They double, and vary by half so that clients do not
// return together.
const (
	busyPauseFirst = 10 * time.Millisecond
	busyPauseLast  = time.Second
)

// exchange sends a request without data and reads the answer's header.
func (b *blockConn) exchange(req *wire.BlockRequest, wait time.Duration) (*wire.BlockReply, error) {
	b.writeBy(writeStall)
	if err := wire.WriteBlockFrame(b.Conn, req); err != nil {
		return nil, err
	}
	return b.reply(wait)
}

func (b *blockConn) reply(wait time.Duration) (*wire.BlockReply, error) {
	b.readBy(wait)
	reply := &wire.BlockReply{}
	if err := wire.ReadBlockFrame(b.r, reply); err != nil {
		if k := eggs.KindOf(err); k != eggs.Other { // a block service sends no such error
			return nil, &eggs.Error{Op: "client.Block", Kind: eggs.Unavailable, Err: err}
		}
		return nil, err
	}
	return reply, nil
}

// refusedBy returns the error that a block service answered.
func refusedBy(reply *wire.BlockReply) error {
	err := reply.Error.AsError()
	if err != nil && eggs.KindOf(err) == eggs.Other {
		err = &eggs.Error{Kind: eggs.IO, Err: err}
	}
	return err
}

// putBlock writes one block and returns the proof that it is durable. pages holds the checksums of its pages.
func (c *Client) putBlock(ctx context.Context, cert *wire.Certificate, pages []byte,
	cells [][]byte,
) (*wire.Proof, error) {
	if onlyZeros(pages, cells) {
		if proof, err := c.putZeros(ctx, cert); eggs.KindOf(err) != eggs.Unsupported {
			return proof, err
		}
	}
	var proof *wire.Proof
	disk := eggs.DiskID(cert.Disk)
	err := c.onDisk(ctx, diskRequest{op: "PutBlock", disk: disk}, func(b *blockConn) (bool, error) {
		head, err := wire.AppendBlockFrame(nil, &wire.BlockRequest{
			Op: &wire.BlockRequest_Put{Put: &wire.PutBlock{Certificate: cert}},
		})
		if err != nil {
			return false, err
		}
		if err := b.send(head, pages, cells); err != nil {
			// A service that refuses says why before it hangs up.
			if reply, rerr := b.reply(refusalTime); rerr == nil && reply.Error != nil {
				return false, refusedBy(reply)
			}
			return false, err
		}
		reply, err := b.reply(proofStall)
		if err != nil {
			return false, err
		}
		if err := refusedBy(reply); err != nil {
			return false, err
		}
		if p := reply.Proof; p == nil || p.Disk != cert.Disk || p.Block != cert.Block {
			return false, eggs.E("client.PutBlock", eggs.Unavailable, "the proof is another block's")
		}
		proof = reply.Proof
		return true, nil
	})
	if err == nil {
		c.count.blocksPut.Add(1)
		c.count.bytesPut.Add(uint64(cert.Size))
	}
	return proof, err
}

// send writes header, checksums and cells with as few calls as there can be.
func (b *blockConn) send(head, pages []byte, cells [][]byte) error {
	bufs := make(net.Buffers, 0, len(cells)+2)
	bufs = append(bufs, head, pages)
	n := 0
	flush := func() error {
		b.writeBy(writeStall)
		_, err := bufs.WriteTo(b.Conn)
		bufs, n = bufs[:0], 0
		return err
	}
	for _, cell := range cells {
		for len(cell) > 0 {
			part := cell[:min(len(cell), writeChunk)]
			cell = cell[len(part):]
			bufs = append(bufs, part)
			if n += len(part); n >= writeChunk {
				if err := flush(); err != nil {
					return err
				}
			}
		}
	}
	return flush()
}

// target says where the pages of a block go. buffer returns the place of n bytes from at on if they lie together there,
// and they are received into it. It returns nil for others, which are checked and then passed to copy. After an error a
// place may hold anything.
type target struct {
	buffer func(at uint32, n int) []byte
	copy   func(at uint32, pages []byte)
}

// intoBuffer is the target of pages that lie together in buf, which begins with the block's byte from.
func intoBuffer(buf []byte, from uint32) target {
	return target{buffer: func(at uint32, n int) []byte { return buf[at-from:][:n] }}
}

// getBlock reads the pages of a block that [offset, offset+length) touches, and checks them. Kind Corrupt when a
// checksum is wrong. It waits for a busy disk only as long as for a silent one, since parity can replace the block.
func (c *Client) getBlock(ctx context.Context, cert *wire.Certificate, offset, length uint32, t target) error {
	r := diskRequest{op: "GetBlock", disk: certOf(cert), busyWait: min(readStall, c.o.Timeout)}
	from, to := erasure.PageRange(offset, length)
	return c.onDisk(ctx, r, func(b *blockConn) (bool, error) {
		reply, err := b.exchange(&wire.BlockRequest{Op: &wire.BlockRequest_Get{Get: &wire.GetBlock{
			Certificate: cert, Offset: offset, Length: length,
		}}}, readStall)
		if err != nil {
			return false, err
		}
		if err := refusedBy(reply); err != nil {
			return true, err
		}
		if reply.FirstPage != from/eggs.PageSize || reply.Bytes != to-from {
			return false, eggs.E("client.GetBlock", eggs.Corrupt, fmt.Sprintf(
				"asked for bytes %d to %d, got %d from page %d", from, to, reply.Bytes, reply.FirstPage))
		}
		if err := b.receive(cert, from, to, t); err != nil {
			return false, err
		}
		c.count.bytesGot.Add(uint64(to - from))
		return true, nil
	})
}

// receive reads the checksums and pages of [from, to).
func (b *blockConn) receive(cert *wire.Certificate, from, to uint32, t target) error {
	buf := erasure.NewBuffer(4 * int(to-from) / eggs.PageSize)
	defer buf.Release()
	table := buf.Bytes
	b.readBy(readStall)
	if _, err := io.ReadFull(b.r, table); err != nil {
		return err
	}
	var window *erasure.Buffer
	defer func() { window.Release() }()
	for at := from; at < to; {
		n := min(int(to-at), readWindow)
		part := t.buffer(at, n)
		inPlace := part != nil
		if !inPlace {
			if window == nil {
				window = erasure.NewBuffer(n) // the first part is the longest
			}
			part = window.Bytes[:n]
		}
		b.readBy(readStall)
		b.wake.After(readWindow/2, int(to-at)-n)
		if _, err := io.ReadFull(b.r, part); err != nil {
			return err
		}
		if bad, want, found := erasure.CheckPages(table, part); bad >= 0 {
			return &eggs.Error{Op: "client.GetBlock", Kind: eggs.Corrupt, Err: fmt.Errorf(
				"block %s at %d: checksum %08x, wanted %08x", eggs.BlockID(cert.Block),
				int(at)+bad*eggs.PageSize, found, want)}
		}
		if !inPlace {
			t.copy(at, part)
		}
		table = table[4*n/eggs.PageSize:]
		at += uint32(n)
	}
	return nil
}

// EraseBlock erases one block and returns the proof.
func (c *Client) EraseBlock(ctx context.Context, cert *wire.Certificate) (*wire.Proof, error) {
	var proof *wire.Proof
	err := c.onDisk(ctx, diskRequest{op: "EraseBlock", disk: certOf(cert)}, func(b *blockConn) (bool, error) {
		reply, err := b.exchange(&wire.BlockRequest{Op: &wire.BlockRequest_Erase{
			Erase: &wire.EraseBlock{Certificate: cert},
		}}, proofStall)
		if err != nil {
			return false, err
		}
		proof = reply.Proof
		return true, refusedBy(reply)
	})
	if err == nil && proof == nil {
		err = eggs.E("client.EraseBlock", eggs.Corrupt, "the answer has no proof")
	}
	return proof, err
}

// ListBlocks lists the blocks of a disk whose ids are greater than after. It always uses TLS, since it needs no
// certificate.
func (c *Client) ListBlocks(ctx context.Context, d eggs.DiskID, after eggs.BlockID, limit int) (
	blocks []*wire.BlockInfo, end bool, err error,
) {
	err = c.onDisk(ctx, diskRequest{op: "ListBlocks", disk: d, secure: true}, func(b *blockConn) (bool, error) {
		reply, err := b.exchange(&wire.BlockRequest{Op: &wire.BlockRequest_List{
			List: &wire.ListBlocks{Disk: uint64(d), After: uint64(after), Limit: uint32(limit)},
		}},
			proofStall)
		if err != nil {
			return false, err
		}
		blocks, end = reply.Blocks, reply.End
		return true, refusedBy(reply)
	})
	return blocks, end, err
}

// CheckBlock has a disk verify every page of one block. Kind Corrupt, NotExist.
func (c *Client) CheckBlock(ctx context.Context, cert *wire.Certificate) error {
	return c.onDisk(ctx, diskRequest{op: "CheckBlock", disk: certOf(cert)}, func(b *blockConn) (bool, error) {
		reply, err := b.exchange(&wire.BlockRequest{Op: &wire.BlockRequest_Check{
			Check: &wire.CheckBlock{Certificate: cert},
		}}, proofStall)
		if err != nil {
			return false, err
		}
		return true, refusedBy(reply)
	})
}
