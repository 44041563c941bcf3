package logarchive

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
)

// The parts of a segment; the package comment has the formats.
const (
	dataSuffix  = ".log"
	indexSuffix = ".index"
	offsetBytes = 8
	entryHeader = 4 + 8 + 1 + 8 + 4 + 4
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errDamaged = errors.New("damaged entry")
)

// segment has the entries with indexes in [first, next).
type segment struct {
	first, next uint64
	data        int64 // size of the data file
}

// size returns the bytes of both files.
func (s segment) size() int64 { return s.data + int64(s.next-s.first)*offsetBytes }

func (g *Group) path(s segment, suffix string) string {
	return filepath.Join(g.archive.dir, fmt.Sprintf("%016x-%d-%d%s", g.archive.id, uint16(g.id), s.first, suffix))
}

// fill appends entries below the index to, until the segment is full.
func (g *Group) fill(s *segment, to uint64, read func(uint64, *raft.Log) error) (err error) {
	flags := os.O_WRONLY | os.O_APPEND
	if s.next == s.first {
		flags |= os.O_CREATE | os.O_TRUNC
		if err := os.MkdirAll(g.archive.dir, 0o700); err != nil {
			return err
		}
	}
	data, err := os.OpenFile(g.path(*s, dataSuffix), flags, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, data.Close()) }()
	w := bufio.NewWriterSize(data, 64<<10)
	var entry, offsets []byte
	for s.next < to && s.data < g.archive.segment {
		var l raft.Log
		if err := read(s.next, &l); err != nil {
			return err
		}
		entry = g.encode(entry[:0], s.next, &l)
		if _, err := w.Write(entry); err != nil {
			return err
		}
		s.next, s.data = s.next+1, s.data+int64(len(entry))
		offsets = binary.BigEndian.AppendUint64(offsets, uint64(s.data))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	index, err := os.OpenFile(g.path(*s, indexSuffix), flags, 0o600)
	if err != nil {
		return err
	}
	_, err = index.Write(offsets)
	return errors.Join(err, index.Close())
}

func (g *Group) encode(b []byte, index uint64, l *raft.Log) []byte {
	b = append(b, 0, 0, 0, 0)
	b = append(binary.BigEndian.AppendUint64(b, l.Term), byte(l.Type))
	b = binary.BigEndian.AppendUint64(b, uint64(l.AppendedAt.Unix()))
	b = binary.BigEndian.AppendUint32(b, uint32(l.AppendedAt.Nanosecond()))
	b = binary.BigEndian.AppendUint32(b, uint32(len(l.Extensions)))
	b = append(append(b, l.Extensions...), l.Data...)
	binary.BigEndian.PutUint32(b, g.checksum(index, b[4:]))
	return b
}

func (g *Group) checksum(index uint64, body []byte) uint32 {
	var place [8 + 2 + 8]byte
	binary.BigEndian.PutUint64(place[:], g.archive.id)
	binary.BigEndian.PutUint16(place[8:], uint16(g.id))
	binary.BigEndian.PutUint64(place[10:], index)
	return crc32.Update(crc32.Checksum(place[:], castagnoli), castagnoli, body)
}

// read reads and checks one entry. It changes l only if it succeeds.
func (g *Group) read(s segment, index uint64, l *raft.Log) error {
	var bounds [2 * offsetBytes]byte // where the entry begins and ends
	into, at := bounds[offsetBytes:], int64(0)
	if index > s.first {
		into, at = bounds[:], int64(index-s.first-1)*offsetBytes
	}
	if err := readAt(g.path(s, indexSuffix), into, at); err != nil {
		return err
	}
	begin, end := binary.BigEndian.Uint64(bounds[:]), binary.BigEndian.Uint64(bounds[offsetBytes:])
	if begin > end || end-begin < entryHeader || end > uint64(s.data) {
		return fmt.Errorf("%w: from offset %d to %d of %d", errDamaged, begin, end, s.data)
	}
	b := make([]byte, end-begin)
	if err := readAt(g.path(s, dataSuffix), b, int64(begin)); err != nil {
		return err
	}
	extensions, rest := binary.BigEndian.Uint32(b[25:]), b[entryHeader:]
	if binary.BigEndian.Uint32(b) != g.checksum(index, b[4:]) || int(extensions) > len(rest) {
		return fmt.Errorf("%w: wrong checksum at offset %d", errDamaged, begin)
	}
	*l = raft.Log{
		Index: index, Term: binary.BigEndian.Uint64(b[4:]), Type: raft.LogType(b[12]),
		AppendedAt: time.Unix(int64(binary.BigEndian.Uint64(b[13:])), int64(binary.BigEndian.Uint32(b[21:]))),
		Extensions: rest[:extensions:extensions], Data: rest[extensions:],
	}
	return nil
}

// readAt opens the file for each read: that is cheaper than applying the entry, and an idle archive has no descriptors.
func readAt(path string, b []byte, offset int64) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.ReadAt(b, offset)
	return err
}
