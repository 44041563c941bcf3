package blockd

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/blockstore/diskqueue"
	"eggsfs/internal/blockstore/segment"
	"eggsfs/internal/bulk"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

const (
	// sendBytes is what goes out before the peer is given more time: sendfile
	// copies nothing, so it may be large.
	sendBytes = 1 << 20
	// copyBytes is the size up to which pages are copied, to go out with the answer's one
	// write: a second packet would wake the reader twice, which costs more.
	copyBytes = 64 << 10
	// plaintextBytes are read from a file at a time for a TLS connection. Package bulk holds about as many again.
	plaintextBytes = transferBytes / 2
)

var plaintexts = sync.Pool{New: func() any { return new([plaintextBytes]byte) }}

// get sends pages as they are on the disk, after their checksums.
func (c *conn) get(req *wire.GetBlock) error {
	cert, err := certOf(req.Certificate)
	if err != nil {
		return err
	}
	if err := checkSize(cert.Size); err != nil {
		return err
	}
	if req.Length == 0 || req.Offset > cert.Size || req.Length > cert.Size-req.Offset {
		return c.fail(eggs.E("blockd.Get", eggs.Invalid, fmt.Sprintf(
			"%d bytes from %d on of a block of %d", req.Length, req.Offset, cert.Size)), 0)
	}
	if !c.server.config.Auth.CheckRead(cert, req.Certificate.Mac) {
		return forbidden("blockd.Get", cert)
	}
	c.known = true
	s, err := c.begin(req.Certificate.Disk, false)
	if err != nil {
		return c.fail(err, 0)
	}
	defer c.end(s)
	first := req.Offset / pageSize
	end := (req.Offset + req.Length + pageSize - 1) / pageSize
	spinning := s.spinning()
	var direct []byte
	if !spinning || cert.Size <= segment.MaxBlock {
		direct = s.directBuffer(cert.Block, first, end)
	}
	if direct != nil {
		defer readPages.give(direct)
	}
	if done, err := c.getRecord(s, cert, first, end, direct); done {
		return err
	}
	if spinning {
		return c.getSwept(&sweep{
			server: c.server, s: s, cert: cert, priority: c.priority, first: first, end: end,
			stream: req.Stream, counts: c.priority == diskqueue.Client,
		})
	}
	sums := table(int(end-first) * crcBytes)
	defer tables.Put(sums)
	file, _, err := openBlock(s.diskDir, cert.Block, cert.Size, first, end, *sums, direct == nil)
	if err != nil {
		return c.fail(s.readError(cert.Block, err), 0)
	}
	defer file.Close()
	read := direct != nil && s.readDirect(file, direct[:(end-first)*pageSize], int64(first)*pageSize)
	return c.sendPages(s, cert.Block, file, first, *sums, func(off, n int64) error {
		if !read {
			return c.send(s, cert.Block, file, off, n)
		}
		if _, err := c.nc.Write(direct[:n]); err != nil {
			return errHangUp
		}
		return nil
	})
}

// sendPages answers a get with the checksums in sums and with their pages, from page first on. If the pages are too
// many to go out with the checksums, it calls send with their range in the file.
func (c *conn) sendPages(
	s *service, id eggs.BlockID, file *os.File, first uint32, sums []byte, send func(off, n int64) error,
) (err error) {
	size := uint32(len(sums)) / crcBytes * pageSize
	head := table(0)
	defer tables.Put(head)
	*head, err = wire.AppendBlockFrame(*head, &wire.BlockReply{FirstPage: first, Bytes: size})
	if err != nil {
		return c.fail(err, 0)
	}
	*head = append(*head, sums...)
	off := int64(first) * pageSize
	if size <= copyBytes {
		at := len(*head)
		*head = slices.Grow(*head, int(size))[:at+int(size)]
		if err := readAt(s.diskDir, file, (*head)[at:], off); err != nil {
			return c.fail(s.readError(id, blockError(s.id, id, err)), 0)
		}
	}
	c.beginReply()
	err = bulk.Gather(c.nc, func() error {
		if err := c.writeHead(*head, size > copyBytes); err != nil {
			return err
		}
		s.stats.out.Add(uint64(size))
		if size <= copyBytes {
			return nil
		}
		return send(off, int64(size))
	})
	if err != nil {
		return errHangUp
	}
	return nil
}

// writeHead writes the beginning of an answer. If more follows, the kernel holds it back to go out with that, which
// saves a packet and a wake-up of the peer.
func (c *conn) writeHead(head []byte, more bool) error {
	c.beginReply()
	if tcp, ok := c.nc.(*net.TCPConn); ok && more {
		if raw, err := tcp.SyscallConn(); err == nil {
			_ = raw.Write(func(fd uintptr) bool { // after an error, Write below waits or fails
				if n, err := unix.SendmsgN(int(fd), head, nil, nil, unix.MSG_MORE|unix.MSG_NOSIGNAL); err == nil {
					head = head[n:]
				}
				return true
			})
		}
	}
	if len(head) == 0 {
		return nil
	}
	_, err := c.nc.Write(head)
	return err
}

// send copies a part of a file to the peer, by sendfile where the connection can.
func (c *conn) send(s *service, id eggs.BlockID, file *os.File, off, n int64) error {
	if _, err := file.Seek(off, io.SeekStart); err != nil {
		return errHangUp
	}
	var buf []byte
	if _, ok := c.nc.(io.ReaderFrom); !ok {
		b := plaintexts.Get().(*[plaintextBytes]byte)
		defer plaintexts.Put(b)
		buf = b[:]
	}
	for n > 0 {
		c.progress()
		want := min(n, sendBytes)
		sent, err := s.diskDir.Send(c.nc, file, want, buf)
		n -= sent
		switch {
		case err == nil && sent == want:
			continue
		case err == nil:
			err = io.ErrUnexpectedEOF
		case !disk.Unreadable(err):
			return errHangUp
		}
		if eggs.KindOf(s.unreadable(id, err)) != eggs.Corrupt {
			return errHangUp
		}
		return c.sendZeros(n)
	}
	return nil
}

// readError returns the error for a client whose block could not be read.
func (s *service) readError(id eggs.BlockID, err error) error {
	if err == errStopping {
		return err
	}
	switch eggs.KindOf(err) {
	case eggs.NotExist:
		// The block may be missing, or the whole disk.
		if unchecked := s.checkPresent(); unchecked != nil {
			return cmp.Or(s.serving(false), unchecked)
		}
		return &eggs.Error{
			Op: "blockd.Read", Name: "disk " + s.id.String() + " block " + id.String(),
			Kind: eggs.NotExist,
		}
	case eggs.Corrupt:
		s.noteBadBlock(id, time.Now())
		s.report("error", err.Error())
		return err
	}
	if disk.Unreadable(err) {
		return s.unreadable(id, err)
	}
	return s.noteError(err)
}

// check reads a whole block and verifies data, header and table.
func (c *conn) check(wc *wire.Certificate) error {
	cert, err := c.authorize("blockd.Check", wc, c.server.config.Auth.CheckRead)
	if err != nil {
		return err
	}
	s, err := c.begin(wc.Disk, false)
	if err != nil {
		return c.fail(err, 0)
	}
	defer c.end(s)
	if err := c.server.verifyBlock(s, cert, c.priority, c.progress); err != nil {
		return c.fail(s.readError(cert.Block, err), 0)
	}
	return c.reply(&wire.BlockReply{})
}

// verify fails with Kind Corrupt, naming the first place that is wrong.
func (s *service) verify(cert auth.BlockCert, progress func()) error {
	if done, err := s.verifyRecord(cert); done {
		return err
	}
	sums := table(int(tableSize(cert.Size)))
	defer tables.Put(sums)
	file, err := s.diskDir.OpenFile(nameOf(cert.Block), os.O_RDONLY)
	if err != nil {
		return err
	}
	defer file.Close()
	s.diskDir.Uncache(file)                       // otherwise the page cache would answer, not the disk
	s.diskDir.Ahead(file, 0, fileSize(cert.Size)) // in one piece, which waits behind other requests only once
	h, err := readHeader(s.diskDir, file, cert.Block, cert.Size, 0, cert.Size/pageSize, *sums)
	if err != nil {
		return err
	}
	return s.verifyFile(file, cert, h, *sums, progress)
}

// verifyFile compares a block's header, checksums and pages with each other and with its certificate.
func (s *service) verifyFile(file *os.File, cert auth.BlockCert, h header, sums []byte, progress func()) error {
	if found := crc32.Checksum(sums, castagnoli); found != h.table {
		return badPage(s.id, cert.Block, int64(cert.Size)+headerBytes, h.table, found)
	}
	if cert.CRC != 0 && cert.CRC != h.crc {
		return badPage(s.id, cert.Block, 0, cert.CRC, h.crc)
	}
	buf := transfers.Get().(*[transferBytes]byte)
	defer transfers.Put(buf)
	size := int64(cert.Size)
	for off := int64(0); off < size; off += transferBytes {
		progress()
		pages := buf[:min(transferBytes, size-off)]
		if err := readAt(s.diskDir, file, pages, off); err != nil {
			return blockError(s.id, cert.Block, err)
		}
		bad, want, found := checkPages(sums[off/pageSize*crcBytes:], pages)
		if bad >= 0 {
			return badPage(s.id, cert.Block, off+int64(bad)*pageSize, want, found)
		}
	}
	if found := combine(sums); found != h.crc {
		return badPage(s.id, cert.Block, 0, h.crc, found)
	}
	return nil
}
