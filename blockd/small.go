package blockd

import (
	"eggsfs/eggs"
	"eggsfs/internal/blockstore/segment"
	"eggsfs/internal/bulk"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// A transfer buffer holds any record.
const _ = uint(transferBytes - segment.MaxRecord)

// openSegments opens the store of small blocks.
func (s *service) openSegments(c Config, cache *segment.Cache) (err error) {
	o := s.config.limits
	o.Cache, o.Reserve, o.Failed = cache, c.Reserve, s.setReadOnly
	o.Report = func(level, text string) { s.report(level, "disk "+s.name()+": "+text) }
	s.segments, err = segment.Open(s.diskDir, o)
	return err
}

// usesSegments reports whether a new block goes into a segment.
func (c *conn) usesSegments(s *service, size uint32) (bool, error) {
	if size > segment.MaxBlock || !c.server.config.Segments {
		return false, nil
	}
	return s.segments.Accepts()
}

// putRecord receives a block into memory and appends it to a segment. left is as for receive.
func (c *conn) putRecord(s *service, cert auth.BlockCert, sums []byte) (left int64, err error) {
	buf := transfers.Get().(*[transferBytes]byte)
	defer transfers.Put(buf)
	record := buf[:segment.HeaderBytes+cert.Size]
	if n, err := c.receivePages(cert, sums, record[segment.HeaderBytes:], 0); err != nil {
		return int64(cert.Size) - int64(n), err
	}
	put, err := s.enqueueRecord(cert, sums, record)
	if err != nil {
		return 0, err
	}
	if err := put.Wait(); err != nil {
		return 0, s.noteError(err)
	}
	return 0, nil
}

// enqueueRecord begins to store a verified block, unless it has been erased meanwhile. Wait must follow.
func (s *service) enqueueRecord(cert auth.BlockCert, sums, record []byte) (put *segment.Put, err error) {
	err = s.marks.unlessRefused(cert.Block, func() error {
		put = s.segments.Enqueue(cert.Block, cert.CRC, cert.Label, sums, record)
		return nil
	})
	return put, err
}

// isElsewhere reports whether the block's file must be tried after this error from the segments.
func (s *service) isElsewhere(id eggs.BlockID, err error) bool {
	if err == nil || err == segment.ErrNotFound {
		return err != nil
	}
	_, err = s.diskDir.Stat(nameOf(id)) // files are served while the index is not
	return err == nil
}

// getRecord answers a get of pages [first, end) from a segment, with one read and one write. It reports false if the
// block is not there. direct is the result of directBuffer.
func (c *conn) getRecord(s *service, cert auth.BlockCert, first, end uint32, direct []byte) (bool, error) {
	if cert.Size > segment.MaxBlock {
		return false, nil
	}
	buf, read := direct, s.segments.ReadDirect
	if direct == nil {
		b := transfers.Get().(*[transferBytes]byte)
		defer transfers.Put(b)
		buf, read = b[:], s.segments.Read
	}
	b, err := read(cert.Block, cert.Size, first*pageSize, end*pageSize, buf)
	if s.isElsewhere(cert.Block, err) {
		return false, nil
	}
	if err != nil {
		return true, c.fail(s.readError(cert.Block, blockError(s.id, cert.Block, err)), 0)
	}
	head := table(0)
	defer tables.Put(head)
	*head, err = wire.AppendBlockFrame(*head, &wire.BlockReply{FirstPage: first, Bytes: uint32(len(b.Data))})
	if err != nil {
		return true, c.fail(err, 0)
	}
	*head = append(*head, b.Table[first*crcBytes:end*crcBytes]...)
	// At least the header's page precedes the data in buf.
	reply := buf[int(segment.HeaderBytes+first*pageSize)-len(*head):][:len(*head)+len(b.Data)]
	copy(reply, *head)
	c.beginReply()
	err = bulk.Gather(c.nc, func() error {
		_, err := c.nc.Write(reply)
		return err
	})
	if err != nil {
		return true, errHangUp
	}
	s.stats.out.Add(uint64(len(b.Data)))
	return true, nil
}

// verifyRecord is verify for a block in a segment. It reports false if the block is not there.
func (s *service) verifyRecord(cert auth.BlockCert) (bool, error) {
	if cert.Size > segment.MaxBlock {
		return false, nil
	}
	buf := transfers.Get().(*[transferBytes]byte)
	defer transfers.Put(buf)
	b, err := s.segments.ReadFresh(cert.Block, cert.Size, buf[:])
	if s.isElsewhere(cert.Block, err) {
		return false, nil
	}
	if err != nil {
		return true, blockError(s.id, cert.Block, err)
	}
	if cert.CRC != 0 && cert.CRC != b.CRC {
		return true, badPage(s.id, cert.Block, 0, cert.CRC, b.CRC)
	}
	if bad, want, found := checkPages(b.Table, b.Data); bad >= 0 {
		return true, badPage(s.id, cert.Block, int64(bad)*pageSize, want, found)
	}
	if found := combine(b.Table); found != b.CRC {
		return true, badPage(s.id, cert.Block, 0, b.CRC, found)
	}
	return true, nil
}
