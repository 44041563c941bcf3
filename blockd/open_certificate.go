package blockd

import (
	"errors"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// openPuts has the blocks that are being written with open certificates. A connection has those of one request.
type openPuts struct {
	mu   sync.Mutex
	puts map[openBlockID]openPut
}

type openBlockID struct {
	disk  eggs.DiskID
	block eggs.BlockID
}

type openPut struct {
	cert  auth.BlockCert
	count int // a client may repeat a put on another connection before the first has ended
}

// begin registers a put, unless one with other bytes is in progress.
func (o *openPuts) begin(cert auth.BlockCert) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	id := openBlockID{cert.Disk, cert.Block}
	p := o.puts[id]
	if p.count > 0 && p.cert != cert {
		return false
	}
	if o.puts == nil {
		o.puts = map[openBlockID]openPut{}
	}
	o.puts[id] = openPut{cert, p.count + 1}
	return true
}

func (o *openPuts) end(cert auth.BlockCert) {
	o.mu.Lock()
	defer o.mu.Unlock()
	id := openBlockID{cert.Disk, cert.Block}
	if n := o.puts[id].count; n > 1 {
		o.puts[id] = openPut{cert, n - 1}
	} else {
		delete(o.puts, id)
	}
}

// write runs put, or putZeros, whose request has no payload. It first exchanges an open certificate for an exact one.
func (c *conn) write(wc *wire.Certificate, payload bool, put func(*wire.Certificate) error) error {
	if !wc.GetOpen() {
		return put(wc)
	}
	cert, err := c.authorize("blockd.Put", wc, c.server.config.Auth.CheckOpen)
	if err != nil {
		return err
	}
	if cert.Size > wire.MaxOpenBlock {
		return eggs.E("blockd.Put", eggs.Invalid, "the block is too large for an open certificate")
	}
	left := int64(0)
	if payload {
		left = wire.PutPayload(wc)
	}
	s, err := c.begin(wc.Disk, true)
	if err != nil {
		return c.fail(err, left)
	}
	err = c.server.beginOpen(s, cert)
	c.end(s)
	if err != nil {
		return c.fail(err, left)
	}
	defer c.server.openPuts.end(cert)
	return put(&wire.Certificate{
		Disk: wc.Disk, Block: wc.Block, Size: wc.Size, Crc: wc.Crc, Mac: c.server.config.Auth.WriteMAC(cert),
	})
}

// beginOpen registers a put with an open certificate, unless the block exists or is being written with another size or
// checksum (B6). After a success, openPuts.end must follow.
func (s *Server) beginOpen(d *service, cert auth.BlockCert) error {
	if !s.openPuts.begin(cert) {
		return otherBytes(cert)
	}
	err := d.checkAbsentOrSame(cert)
	if err != nil {
		s.openPuts.end(cert)
	}
	return err
}

// checkAbsentOrSame fails if the disk has the block, unless that certainly has the certificate's size and checksum. The
// size decides whether a put goes into a segment or a file, so both are asked.
func (s *service) checkAbsentOrSame(cert auth.BlockCert) error {
	for _, storedCRC := range []func(auth.BlockCert) (uint32, error){s.recordCRC, s.fileCRC} {
		crc, err := storedCRC(cert)
		switch k := eggs.KindOf(err); {
		case err == nil && crc == cert.CRC, k == eggs.NotExist:
		case err == nil, k == eggs.Corrupt: // also for another size
			return otherBytes(cert)
		default:
			return s.readError(cert.Block, err)
		}
	}
	return nil
}

func (s *service) recordCRC(cert auth.BlockCert) (uint32, error) {
	buf := transfers.Get().(*[transferBytes]byte)
	defer transfers.Put(buf)
	b, err := s.segments.Read(cert.Block, cert.Size, 0, 0, buf[:])
	return b.CRC, err
}

func (s *service) fileCRC(cert auth.BlockCert) (uint32, error) {
	file, h, err := openBlock(s.diskDir, cert.Block, cert.Size, 0, 0, nil, false)
	if err == nil {
		file.Close()
	}
	return h.crc, err
}

func otherBytes(cert auth.BlockCert) error {
	return &eggs.Error{
		Op: "blockd.Put", Name: "disk " + cert.Disk.String() + " block " + cert.Block.String(), Kind: eggs.Conflict,
		Err: errors.New("the open certificate was used for other bytes"),
	}
}
