package blockd

import (
	"errors"
	"fmt"
	"io"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/segment"
	"eggsfs/internal/metrics"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// Every block of a PutBlocks fits a record.
const _ = uint(segment.MaxBlock - wire.MaxJoinedBlock)

// joinedPut is one block of a PutBlocks request.
type joinedPut struct {
	cert   auth.BlockCert
	open   bool
	sums   []byte
	record []byte
	err    error
}

// putBlocks receives several small blocks of one disk, appends them to a segment with one sync, and answers each with a
// proof or an error.
func (c *conn) putBlocks(certs []*wire.Certificate) error {
	puts, need, err := c.authorizeJoined(certs)
	if err != nil {
		return err
	}
	payload := wire.PutPayload(certs...)
	s, err := c.begin(certs[0].Disk, true)
	if err != nil {
		return c.fail(err, payload)
	}
	defer c.end(s)
	if small, err := c.usesSegments(s, wire.MaxJoinedBlock); err != nil {
		return c.fail(s.noteError(err), payload)
	} else if !small { // one file after the other would be slower than concurrent requests
		return c.fail(eggs.E("blockd.PutBlocks", eggs.Unsupported, "disk "+s.name()+" has no segments"), payload)
	}
	done, err := s.volume.admit(s.diskDir, need, false)
	if err != nil {
		return c.fail(s.refused(err), payload)
	}
	defer done()
	for i := range puts {
		if p := &puts[i]; p.open {
			if p.err = c.server.beginOpen(s, p.cert); p.err == nil {
				defer c.server.openPuts.end(p.cert)
			}
		}
	}
	if err := c.receiveJoined(s, puts, need); err != nil {
		return err
	}
	return c.replyJoined(s, puts)
}

// authorizeJoined verifies the certificates and the limits of a request, and returns the size of its records in bytes.
func (c *conn) authorizeJoined(certs []*wire.Certificate) (puts []joinedPut, need int64, err error) {
	const op = "blockd.PutBlocks"
	if len(certs) == 0 || len(certs) > wire.MaxJoinedPuts {
		return nil, 0, eggs.E(op, eggs.Invalid, fmt.Sprintf("%d blocks; a request has 1 to %d",
			len(certs), wire.MaxJoinedPuts))
	}
	keys := c.server.config.Auth
	isOpen := func(c auth.BlockCert, mac []byte) bool { return c.Label == [16]byte{} && keys.CheckOpen(c, mac) }
	puts = make([]joinedPut, len(certs))
	for i, wc := range certs {
		valid := keys.CheckWrite
		if puts[i].open = wc.GetOpen(); puts[i].open {
			valid = isOpen
		}
		if puts[i].cert, err = c.authorize(op, wc, valid); err != nil {
			return nil, 0, err
		}
		if wc.Disk != certs[0].Disk || wc.Size > wire.MaxJoinedBlock {
			return nil, 0, eggs.E(op, eggs.Invalid, fmt.Sprintf("block %v is of another disk, or exceeds %d bytes",
				eggs.BlockID(wc.Block), wire.MaxJoinedBlock))
		}
		need += segment.HeaderBytes + int64(wc.Size)
	}
	return puts, need, nil
}

// receiveJoined receives the blocks, and stores them whenever the buffer is full. It fails only with the connection.
func (c *conn) receiveJoined(s *service, puts []joinedPut, need int64) error {
	size := uint32(transferBytes)
	if need > transferBytes {
		size = hugePage
	}
	buf, free := transferFor(size)
	defer free()
	first, rest := 0, buf
	for i := range puts {
		p, n := &puts[i], segment.HeaderBytes+int(puts[i].cert.Size)
		if n > len(rest) {
			s.storeJoined(puts[first:i])
			first, rest = i, buf
		}
		p.record, rest = rest[:n], rest[n:]
		if err := c.receiveRecord(p); err != nil {
			return err
		}
	}
	s.storeJoined(puts[first:])
	return nil
}

// receiveRecord reads the whole payload of a block, also of one that has failed already.
func (c *conn) receiveRecord(p *joinedPut) error {
	p.sums = make([]byte, tableSize(p.cert.Size))
	c.progress()
	if _, err := io.ReadFull(c.in, p.sums); err != nil {
		return errHangUp
	}
	if found := combine(p.sums); found != p.cert.CRC && p.err == nil {
		p.err = badPage(p.cert.Disk, p.cert.Block, 0, p.cert.CRC, found)
	}
	data, have := p.record[segment.HeaderBytes:], 0
	if p.err == nil {
		if have, p.err = c.receivePages(p.cert, p.sums, data, 0); errors.Is(p.err, errHangUp) {
			return errHangUp
		}
	}
	if _, err := io.ReadFull(c.in, data[have:]); err != nil {
		return errHangUp
	}
	return nil
}

// storeJoined makes received blocks durable, or sets their errors. It enqueues all before it waits for any, so that
// they share a write and a sync.
func (s *service) storeJoined(puts []joinedPut) {
	enqueued := make([]*segment.Put, len(puts))
	for i := range puts {
		if p := &puts[i]; p.err == nil {
			enqueued[i], p.err = s.enqueueRecord(p.cert, p.sums, p.record)
		}
	}
	for i, put := range enqueued {
		if put == nil {
			continue
		}
		if err := put.Wait(); err != nil {
			puts[i].err = s.noteError(err)
		}
	}
}

func (c *conn) replyJoined(s *service, puts []joinedPut) error {
	reply := &wire.BlockReply{Puts: make([]*wire.BlockReply, len(puts))}
	for i, p := range puts {
		if p.err == nil {
			reply.Puts[i] = c.prove(s, p.cert)
			continue
		}
		c.failed = c.failed || metrics.IsFailure(eggs.KindOf(p.err))
		reply.Puts[i] = &wire.BlockReply{Error: wire.ErrorOf(p.err)}
	}
	return c.reply(reply)
}
