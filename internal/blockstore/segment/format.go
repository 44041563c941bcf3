package segment

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/bits"
	"strconv"

	"eggsfs/eggs"
)

const (
	// HeaderBytes is what precedes the data in a record.
	HeaderBytes = pageSize
	// MaxRecord is the size of the largest record, in bytes.
	MaxRecord = 512 << 10
	// MaxBlock is the size of the largest block, in bytes. A larger one is worth a file of its own.
	MaxBlock = MaxRecord - HeaderBytes

	pageSize = eggs.PageSize
	crcBytes = 4

	segmentsDir = "segments"
	recordMagic = "EGGSREC\x01"
	footerMagic = "EGGSFTR\x01"
	tableAt     = 64
	pageCRCAt   = pageSize - crcBytes
	labelAt     = pageCRCAt - 16

	entryBytes   = 24
	trailerBytes = 32

	// maxPages is how many pages the records of a segment can take: an entry has 16 bits for a page.
	maxPages = 1 << 16
	// maxRecords bounds the records of a segment, and so the memory for its footer to 384 KiB.
	maxRecords = 1 << 14
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	le         = binary.LittleEndian
)

func checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

func offsetOf(page int) int64 { return int64(page) * pageSize }

// keyOf orders blocks by shard and then counter; idOf is its inverse.
func keyOf(id eggs.BlockID) uint64 { return bits.RotateLeft64(uint64(id), -8) }

func idOf(key uint64) eggs.BlockID { return eggs.BlockID(bits.RotateLeft64(key, 8)) }

// place is where a record lies.
type place struct {
	segment uint32
	page    uint16
	pages   uint16 // with the header
}

func (p place) offset() int64 { return offsetOf(int(p.page)) }

func (p place) bytes() int64 { return offsetOf(int(p.pages)) }

// end is the first page after the record.
func (p place) end() uint32 { return uint32(p.page) + uint32(p.pages) }

// size is that of the record's data.
func (p place) size() uint32 { return uint32(p.bytes() - HeaderBytes) }

func (p place) before(q place) bool {
	return p.segment < q.segment || p.segment == q.segment && p.page < q.page
}

// entry is an entry of the index or of a footer. One without pages is a tombstone.
type entry struct {
	key     uint64
	written eggs.Time
	place
}

func (e entry) put(b []byte) {
	le.PutUint64(b, e.key)
	le.PutUint64(b[8:], uint64(e.written))
	le.PutUint32(b[16:], e.segment)
	le.PutUint16(b[20:], e.page)
	le.PutUint16(b[22:], e.pages)
}

func parseEntries(b []byte, n int) []entry {
	entries := make([]entry, n)
	for i := range entries {
		entries[i] = entry{
			le.Uint64(b), eggs.Time(le.Uint64(b[8:])), place{le.Uint32(b[16:]), le.Uint16(b[20:]), le.Uint16(b[22:])},
		}
		b = b[entryBytes:]
	}
	return entries
}

// header is the first page of a record, without the table.
type header struct {
	block   eggs.BlockID
	disk    eggs.DiskID
	written eggs.Time
	size    uint32
	crc     uint32
	salt    uint64
	page    int
	batch   int
	label   [16]byte
}

// put completes a header page that has its table already.
func (h header) put(page []byte) {
	copy(page, recordMagic)
	le.PutUint64(page[8:], uint64(h.block))
	le.PutUint64(page[16:], uint64(h.disk))
	le.PutUint64(page[24:], uint64(h.written))
	le.PutUint32(page[32:], h.size)
	le.PutUint32(page[36:], h.crc)
	le.PutUint64(page[40:], h.salt)
	le.PutUint32(page[48:], uint32(h.page))
	le.PutUint32(page[52:], uint32(h.batch))
	le.PutUint64(page[56:], 0)
	copy(page[labelAt:], h.label[:])
	le.PutUint32(page[pageCRCAt:], checksum(page[:pageCRCAt]))
}

// parseHeader reads page number n of the segment with this salt. It reports false if that is not an intact header.
func parseHeader(page []byte, salt uint64, n int) (header, bool) {
	if string(page[:8]) != recordMagic || le.Uint32(page[pageCRCAt:]) != checksum(page[:pageCRCAt]) {
		return header{}, false
	}
	h := header{
		block: eggs.BlockID(le.Uint64(page[8:])), disk: eggs.DiskID(le.Uint64(page[16:])),
		written: eggs.Time(le.Uint64(page[24:])), size: le.Uint32(page[32:]), crc: le.Uint32(page[36:]),
		salt: le.Uint64(page[40:]), page: int(le.Uint32(page[48:])), batch: int(le.Uint32(page[52:])),
		label: [16]byte(page[labelAt:]),
	}
	return h, h.salt == salt && h.page == n && validSize(h.size)
}

func validSize(size uint32) bool { return size > 0 && size <= MaxBlock && size%pageSize == 0 }

func (h header) entry(segment uint32) entry {
	return entry{keyOf(h.block), h.written, place{segment, uint16(h.page), uint16(1 + h.size/pageSize)}}
}

// dataIntact reports whether the data of a whole record fit the table in its header.
func dataIntact(record []byte) bool {
	table := record[tableAt:]
	for data := record[HeaderBytes:]; len(data) > 0; data, table = data[pageSize:], table[crcBytes:] {
		if le.Uint32(table) != checksum(data[:pageSize]) {
			return false
		}
	}
	return true
}

func footerPages(entries int) int {
	return (entries*entryBytes + trailerBytes + pageSize - 1) / pageSize
}

func makeFooter(salt uint64, entries []entry) []byte {
	b := make([]byte, footerPages(len(entries))*pageSize)
	for i, e := range entries {
		e.put(b[i*entryBytes:])
	}
	trailer := b[len(b)-trailerBytes:]
	copy(trailer, footerMagic)
	le.PutUint64(trailer[8:], salt)
	le.PutUint32(trailer[16:], uint32(len(entries)))
	le.PutUint32(trailer[28:], checksum(b[:len(b)-crcBytes]))
	return b
}

// footerEntries returns the number of entries of the footer that ends with b, and false if there is none.
func footerEntries(b []byte, salt uint64) (int, bool) {
	trailer := b[len(b)-trailerBytes:]
	n := le.Uint32(trailer[16:])
	return int(n), string(trailer[:8]) == footerMagic && le.Uint64(trailer[8:]) == salt && n <= maxRecords
}

func segmentName(number uint32, salt uint64) string {
	return fmt.Sprintf("%s/%08x-%016x", segmentsDir, number, salt)
}

// parseName reads the last part of segmentName; false for a foreign file.
func parseName(name string) (number uint32, salt uint64, ok bool) {
	if len(name) != 8+1+16 {
		return 0, 0, false
	}
	n, _ := strconv.ParseUint(name[:8], 16, 32)
	salt, _ = strconv.ParseUint(name[9:], 16, 64)
	return uint32(n), salt, segmentName(uint32(n), salt) == segmentsDir+"/"+name
}
