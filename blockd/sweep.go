package blockd

import (
	"os"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/blockstore/diskqueue"
	"eggsfs/internal/model/auth"
)

const (
	// sweepPages is how much of a block a hard disk is asked for at once: 16 MiB. The seek then costs a seventh of the
	// time, and other requests wait for less than 0.1 s.
	sweepPages = 16 << 20 / pageSize
	// awaitPages is how much of a sweep one call waits for, so that a slow disk is seen to make progress: 512 KiB.
	awaitPages = 512 << 10 / pageSize
)

// sweep is one request's read of a block file on a hard disk. The disk is asked for the pages and for their checksums
// together, in the order of the file, and the page cache is the buffer.
type sweep struct {
	server     *Server
	s          *service
	cert       auth.BlockCert
	priority   diskqueue.Priority
	first, end uint32 // the pages of the request
	stream     bool   // the rest of the block will be read soon
	counts     bool   // it counts as a use of the pages, of which the second keeps them in the cache

	file   *os.File
	cached bool        // the page cache had all pages of the request
	ahead  uint32      // the page at which the read ends; at least end
	block  *sweptBlock // nil for a small read, whose pages stay in the cache
}

// open opens the block's file, and decides which pages to read. Unless it fails, close must follow.
func (w *sweep) open() (err error) {
	if w.file, err = w.s.diskDir.OpenFile(nameOf(w.cert.Block), os.O_RDONLY); err != nil {
		return err
	}
	disk.NoReadahead(w.file)
	w.ahead = w.end
	w.stream = w.stream && w.priority == diskqueue.Client // the queue has charged others only for their own pages
	if w.stream {
		w.ahead = min((w.end+sweepPages-1)/sweepPages*sweepPages, w.cert.Size/pageSize)
	} else if (w.end-w.first)*pageSize < minDirectRead {
		return nil
	}
	cached := w.s.diskDir.Cached(w.file, w.first, w.ahead)
	w.cached = !slices.Contains(cached[:w.end-w.first], false)
	swept.join(w, cached)
	return nil
}

// load waits until the disk has read the pages of the request, and reads the header and the pages' checksums. The peer
// takes no part, so it can't prolong the turn of a background request.
func (w *sweep) load(sums []byte) (header, error) {
	if !w.cached || w.ahead > w.end {
		release, err := w.s.queue.Sweep(w.server.ctx, w.priority)
		if err != nil {
			return header{}, errStopping
		}
		defer release()
		for from := w.first; from < w.ahead; from += sweepPages {
			if err := w.loadPages(from, min(from+sweepPages, w.ahead)); err != nil {
				return header{}, blockError(w.s.id, w.cert.Block, err)
			}
		}
	}
	return readHeader(w.s.diskDir, w.file, w.cert.Block, w.cert.Size, w.first, w.end, sums)
}

// loadPages asks the disk for the pages [from, to), and waits for the requested pages among them.
func (w *sweep) loadPages(from, to uint32) error {
	dir, size := w.s.diskDir, int64(w.cert.Size)
	off, end := int64(from)*pageSize, int64(to)*pageSize
	if end == size {
		end = fileSize(w.cert.Size)
	}
	dir.Sweep(w.file, off, end-off)
	if to == w.ahead && end < size {
		dir.Sweep(w.file, size, headerBytes+int64(to)*crcBytes)
	}
	var last [1]byte
	for to = min(to, w.end); from < to; from += awaitPages {
		if err := readAt(dir, w.file, last[:], int64(min(from+awaitPages, to))*pageSize-1); err != nil {
			return err
		}
	}
	return nil
}

func (w *sweep) close() {
	if w.block != nil {
		w.s.dropPages(w.file, swept.leave(w))
	}
	w.file.Close()
}

// getSwept answers a get from a block file on a hard disk.
func (c *conn) getSwept(w *sweep) error {
	s, id := w.s, w.cert.Block
	if err := w.open(); err != nil {
		return c.fail(s.readError(id, err), 0)
	}
	defer w.close()
	sums := table(int(w.end-w.first) * crcBytes)
	defer tables.Put(sums)
	if _, err := w.load(*sums); err != nil {
		return c.fail(s.readError(id, err), 0)
	}
	send := c.sendCopy
	if w.cached {
		send = c.send
	}
	return c.sendPages(s, id, w.file, w.first, *sums, func(off, n int64) error { return send(s, id, w.file, off, n) })
}

// sendCopy sends a part of a file through a buffer. With sendfile, a wait for the disk would look like a slow peer, and
// the socket would keep the pages from being dropped.
func (c *conn) sendCopy(s *service, id eggs.BlockID, file *os.File, off, n int64) error {
	buf := transfers.Get().(*[transferBytes]byte)
	defer transfers.Put(buf)
	for end := off + n; off < end; off += transferBytes {
		pages := buf[:min(transferBytes, end-off)]
		if err := readAt(s.diskDir, file, pages, off); err != nil {
			if eggs.KindOf(s.readError(id, blockError(s.id, id, err))) != eggs.Corrupt {
				return errHangUp
			}
			return c.sendZeros(end - off)
		}
		c.progress()
		if _, err := c.nc.Write(pages); err != nil {
			return errHangUp
		}
	}
	return nil
}

// verifyBlock verifies a block, with the errors of service.verify. A block file on a hard disk is read in a sweep,
// after which the page cache has the pages that it had before.
func (s *Server) verifyBlock(d *service, cert auth.BlockCert, priority diskqueue.Priority, progress func()) error {
	if !d.spinning() {
		return d.verify(cert, progress)
	}
	if done, err := d.verifyRecord(cert); done {
		return err
	}
	w := &sweep{server: s, s: d, cert: cert, priority: priority, end: cert.Size / pageSize}
	if err := w.open(); err != nil {
		return err
	}
	defer w.close()
	d.diskDir.Uncache(w.file) // otherwise the page cache would answer, not the disk
	w.cached = false
	sums := table(int(tableSize(cert.Size)))
	defer tables.Put(sums)
	h, err := w.load(*sums)
	if err != nil {
		return err
	}
	return d.verifyFile(w.file, cert, h, *sums, progress)
}
