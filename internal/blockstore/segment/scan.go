package segment

import (
	"errors"
	"io"
	"os"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
)

const (
	// scanPages is how many pages a scan reads at a time, at least those of a record.
	scanPages = 256
	// maxUnreadable is after how many failed reads a scan gives up: each may take the disk seconds.
	maxUnreadable = 64
)

// found is a record with an intact header.
type found struct {
	entry
	intact bool // its data are, too
}

// scanner finds the records of a segment.
type scanner struct {
	number uint32
	salt   uint64
	file   *os.File
	readAt func(b []byte, off int64) (int, error)
	dense  bool // the holes that the file system reports are not relied on

	pages      int // of the file
	start, end int // the last extent that was asked for, in pages
	window     []byte
	at         int // first page of window
	careful    int // below this page, a large read has failed
	unreadable int
	readable   bool  // the scan could read a page
	hidden     []int // unreadable pages that may be headers; nil if the scan gave up, or could read nothing
}

// scanner is called without mu, as the methods of its result are.
func (s *Store) scanner(g *segment, file *os.File) *scanner {
	return &scanner{
		number: g.number, salt: g.salt, file: file, dense: !s.dir.ExactHoles(file),
		readAt: func(b []byte, off int64) (int, error) { return s.dir.ReadAt(file, b, off) },
	}
}

func (c *scanner) measure() error {
	size, err := c.file.Seek(0, io.SeekEnd)
	if err != nil {
		return &eggs.Error{Op: "segment.Scan", Kind: eggs.IO, Err: err}
	}
	c.pages, c.start, c.end = int(min(size/pageSize, 2*maxPages)), 0, 0
	if c.dense {
		c.end = c.pages
	}
	return nil
}

// skipHoles returns the first page from page on that is not a hole, or c.pages. Calls come in ascending order.
func (c *scanner) skipHoles(page int) int {
	if page >= c.end {
		start, end := disk.Extent(c.file, offsetOf(page))
		size := offsetOf(c.pages)
		c.start, c.end = int(min(start, size)/pageSize), int((min(end, size)+pageSize-1)/pageSize)
	}
	return max(page, c.start)
}

// read returns n pages, which are valid until the next call. Pages beyond the end of the file are zeros.
func (c *scanner) read(page, n int) ([]byte, error) {
	if page < c.at || (page+n-c.at)*pageSize > len(c.window) {
		want := n
		if page >= c.careful {
			want = max(n, min(scanPages, c.end-page))
		}
		err := c.fill(page, want)
		if err != nil && want > n {
			c.careful = page + want
			err = c.fill(page, n)
		}
		if err != nil {
			c.unreadable++
			return nil, err
		}
	}
	return c.window[(page-c.at)*pageSize:][:n*pageSize], nil
}

func (c *scanner) fill(page, n int) error {
	if cap(c.window) < n*pageSize {
		c.window = make([]byte, n*pageSize)
	}
	c.window, c.at = c.window[:n*pageSize], page
	got, err := c.readAt(c.window, offsetOf(page))
	if err != nil && !errors.Is(err, io.EOF) {
		c.window = c.window[:0]
		return err
	}
	clear(c.window[got:])
	return nil
}

// scan yields the records from a page on, in no order, without those that may be torn writes. It reports whether pages
// that can't be read may hide more, and fails only with errors that say nothing about the disk.
func (c *scanner) scan(from int, yield func(found)) (incomplete bool, err error) {
	if err := c.measure(); err != nil {
		return false, err
	}
	var damaged []entry // not known to have been durable
	var hidden []int
	for page := c.skipHoles(from); page < c.pages; page = c.skipHoles(page) {
		if c.unreadable >= maxUnreadable {
			return true, nil
		}
		b, err := c.read(page, 1)
		if err != nil && !disk.Unreadable(err) {
			return false, err
		}
		c.readable = c.readable || err == nil
		var h header
		ok := false
		if err == nil && page < maxPages {
			h, ok = parseHeader(b, c.salt, page)
		}
		if !ok {
			if err != nil {
				hidden = append(hidden, page)
			}
			page++
			continue
		}
		for len(damaged) > 0 && int(damaged[0].page) < h.batch {
			yield(found{entry: damaged[0]})
			damaged = damaged[1:]
		}
		e := h.entry(c.number)
		if int(e.end()) > c.pages { // torn, even if the missing pages had only zeros
			break
		}
		switch b, err = c.read(page, int(e.pages)); {
		case err != nil && !disk.Unreadable(err):
			return false, err
		case err != nil: // it may have been proved
			yield(found{entry: e})
		case dataIntact(b):
			yield(found{e, true})
		default:
			damaged = append(damaged, e)
		}
		page += int(e.pages)
	}
	if c.readable {
		c.hidden = hidden
	}
	return len(hidden) > 0, nil
}

// footer returns the records from a page on that are not erased, and false if that takes a scan.
func (c *scanner) footer(from int) (live []entry, ok bool) {
	if c.dense || c.measure() != nil || c.pages < 2 || c.fill(c.pages-1, 1) != nil {
		return nil, false
	}
	n, ok := footerEntries(c.window, c.salt)
	first := c.pages - footerPages(n)
	if !ok || first < 1 || first < c.pages-1 && c.fill(first, c.pages-first) != nil {
		return nil, false
	}
	if end := len(c.window) - crcBytes; le.Uint32(c.window[end:]) != checksum(c.window[:end]) {
		return nil, false
	}
	for _, e := range parseEntries(c.window, n) {
		if page := int(e.page); page >= from && c.skipHoles(page) == page {
			e.segment = c.number
			live = append(live, e)
		}
	}
	return live, c.skipHoles(first-1) == first
}
