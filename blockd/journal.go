package blockd

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
)

const (
	journalName  = "erased"
	journalMagic = "EGGSMRK\x01"
	recordBytes  = 32

	kindErased = 1
	kindMark   = 2

	// compactRecords is how many records a journal has at least when it is
	// rewritten: 256 KiB, which a start reads in a millisecond.
	compactRecords = 8192

	// journalPrealloc is what the journal has allocated ahead, in bytes, so that
	// some thousand blocks can be erased when the file system is full.
	journalPrealloc = 256 << 10
)

// errLater means that the journal can't be rewritten yet.
var errLater = errors.New("later")

// record is one of the journal.
type record struct {
	kind uint32
	id   eggs.BlockID
	mark uint64
}

func (r record) append(b []byte, durable uint64) []byte {
	at := len(b)
	b = append(b, 0, 0, 0, 0)
	b = binary.LittleEndian.AppendUint32(b, r.kind)
	b = binary.LittleEndian.AppendUint64(b, durable)
	b = binary.LittleEndian.AppendUint64(b, uint64(r.id))
	b = binary.LittleEndian.AppendUint64(b, r.mark)
	binary.LittleEndian.PutUint32(b[at:], crc32.Checksum(b[at+4:], castagnoli))
	return b
}

// parseRecord reads a record; false if it is damaged.
func parseRecord(b []byte) (r record, durable uint64, ok bool) {
	le := binary.LittleEndian
	r = record{kind: le.Uint32(b[4:]), id: eggs.BlockID(le.Uint64(b[16:])), mark: le.Uint64(b[24:])}
	ok = le.Uint32(b) == crc32.Checksum(b[4:recordBytes], castagnoli) &&
		(r.kind == kindErased || r.kind == kindMark)
	return r, le.Uint64(b[8:]), ok
}

// journalHead is the file's first 32 bytes.
func journalHead(d eggs.DiskID) []byte {
	b := append(make([]byte, 0, recordBytes), journalMagic...)
	b = binary.LittleEndian.AppendUint64(b, uint64(d))
	b = append(b, make([]byte, 12)...)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// journal is the append-only log of marks and tombstones. Concurrent appends share a sync (group commit).
type journal struct {
	diskDir *disk.Dir
	groups  eraseGroups // of erases that are about to append

	mu    sync.Mutex
	batch *batch // that has not begun to be written, or nil

	// Held by the batch that is being written:
	writing   sync.Mutex
	file      *os.File
	count     uint64 // records, all durable
	rewrite   uint64 // the count from which a rewrite may be worth it
	least     uint64 // of rewrite: compactRecords, except in tests
	allocated int64  // bytes allocated, as far as known
	torn      bool   // a batch or the start has found no space, so other bytes may follow the records
	tail      []byte // the end of the records as read at the start, until it is known to be durable
	replaced  bool   // a rewrite has replaced the open file, and the new one is not open yet
	broken    error  // set after any other failure: nothing is appended any more
}

// batch is what one sync makes durable. It is bounded by the number of connections.
type batch struct {
	done    chan struct{}
	records []record
	err     error
}

// openJournal reads the journal, giving each record to replay, and cuts off what
// was being written at a crash. It fails with Kind NotExist or Corrupt.
func openJournal(f *disk.Dir, replay func(record)) (*journal, error) {
	const op = "blockd.Journal"
	const maxJournal = 1 << 30 // bytes: 20 times the greatest that rewriting leaves
	b, err := f.ReadFile(journalName, maxJournal)
	if err != nil {
		return nil, err
	}
	fail := func(err error) (*journal, error) {
		return nil, &eggs.Error{Op: op, Name: f.Path() + "/" + journalName, Kind: eggs.Corrupt, Err: err}
	}
	if len(b) < recordBytes || !bytes.Equal(b[:recordBytes], journalHead(f.Identity().Disk)) {
		return fail(errors.New("damaged header, or another disk's journal"))
	}
	good, damaged := uint64(0), false
	for at := recordBytes; at+recordBytes <= len(b); at += recordBytes {
		r, durable, ok := parseRecord(b[at:])
		switch {
		case !ok:
			damaged = true
		case damaged && durable > good:
			return fail(fmt.Errorf("record %d is damaged: tombstones may be lost", good))
		case !damaged:
			replay(r)
			good++
		}
	}
	file, err := f.OpenFile(journalName, os.O_RDWR)
	if err != nil {
		return nil, err
	}
	j := &journal{diskDir: f, file: file, count: good, rewrite: compactRecords, least: compactRecords}
	if len(b) > recordBytes { // what a kill left unsynced becomes durable or goes
		j.tail = bytes.Clone(b[max(j.end()-tailBytes, 0):j.end()])
		err := j.recoverTail()
		if j.torn = errors.Is(err, eggs.NoSpace); err != nil && !j.torn { // if torn, the first batch tries again
			file.Close()
			return nil, err
		}
	}
	return j, nil
}

// tailBytes is more than one batch has: a record of each connection.
const tailBytes = 64 << 10

// recoverTail makes the records durable, and removes what is after them. The tail is written again first: after a
// sync that failed the kernel marks its pages as clean, and syncs nothing.
func (j *journal) recoverTail() error {
	if j.tail != nil {
		if err := j.diskDir.WriteAt(j.file, j.tail, j.end()-int64(len(j.tail))); err != nil {
			return err
		}
	}
	j.allocated = 0
	if err := j.diskDir.Truncate(j.file, j.end()); err != nil {
		return err
	}
	if err := j.diskDir.Datasync(j.file); err != nil {
		return err
	}
	j.tail = nil
	j.reserve()
	return nil
}

// createJournal starts an empty one.
func createJournal(f *disk.Dir) error {
	return f.WriteFile(journalName, journalHead(f.Identity().Disk))
}

// end is the size of the file with its durable records.
func (j *journal) end() int64 { return recordBytes * int64(j.count+1) }

// fail ends the appends. Its error has Kind IO whatever the cause, so that the disk is reported as failed.
func (j *journal) fail(err error) error {
	if eggs.KindOf(err) != eggs.IO {
		err = &eggs.Error{Op: "blockd.Journal", Name: j.file.Name(), Kind: eggs.IO, Err: err}
	}
	j.broken = err
	return err
}

// append makes a record durable. The first record of a batch waits for others for the delay. live returns what must be
// kept when the journal has grown so much that it is rewritten.
func (j *journal) append(r record, delay time.Duration, live func() ([]record, error)) error {
	j.mu.Lock()
	first := j.batch == nil
	if first {
		j.batch = &batch{done: make(chan struct{})}
	}
	b := j.batch
	b.records = append(b.records, r)
	j.mu.Unlock()
	if !first {
		<-b.done
		return b.err
	}
	defer close(b.done)
	time.Sleep(delay)
	j.writing.Lock()
	defer j.writing.Unlock()
	j.mu.Lock()
	j.batch = nil
	j.mu.Unlock()
	if b.err = j.write(b.records); b.err == nil {
		b.err = j.compact(live)
	}
	return b.err
}

// write appends a batch. A full disk fails only this batch, also if the sync reports it, as XFS and thin volumes do.
func (j *journal) write(records []record) error {
	if j.broken != nil {
		return j.broken
	}
	err := j.writeAndSync(records)
	switch j.torn = err != nil; {
	case err == nil:
		j.count += uint64(len(records))
	case disk.IsShortage(err):
		return &eggs.Error{Op: "blockd.Journal", Err: err}
	default:
		return j.fail(err)
	}
	return nil
}

func (j *journal) writeAndSync(records []record) error {
	if j.replaced {
		if err := j.reopen(); err != nil {
			return err
		}
	}
	if j.torn {
		if err := j.recoverTail(); err != nil {
			return err
		}
	}
	out := make([]byte, 0, len(records)*recordBytes)
	for _, r := range records {
		out = r.append(out, j.count)
	}
	j.reserve()
	if err := j.diskDir.WriteAt(j.file, out, j.end()); err != nil {
		return err
	}
	return j.diskDir.Datasync(j.file)
}

// compact rewrites the journal when most of its records are no longer needed.
func (j *journal) compact(live func() ([]record, error)) error {
	if j.count < j.rewrite {
		return nil
	}
	records, err := live()
	if err == errLater {
		j.rewrite = j.count + j.least/8
		return nil
	}
	if err != nil {
		return j.fail(err)
	}
	j.rewrite = max(j.least, 2*uint64(len(records)))
	if j.count < j.rewrite {
		return nil
	}
	out := journalHead(j.diskDir.Identity().Disk)
	for _, r := range records {
		out = r.append(out, uint64(len(records))) // they become durable together
	}
	switch err := j.diskDir.WriteFile(journalName, out); {
	case disk.IsShortage(err): // before or after its rename
		unchanged, err := j.diskDir.HasName(j.file, journalName)
		if err != nil {
			return j.fail(err)
		}
		if unchanged {
			j.rewrite = j.count + j.least/8
			return nil
		}
	case err != nil:
		return j.fail(err)
	}
	j.count, j.replaced = uint64(len(records)), true // both files have the last batch
	if err := j.reopen(); err != nil && !disk.IsShortage(err) {
		return j.fail(err)
	}
	return nil
}

// reopen changes to the file that a rewrite has put in place. Its name must be durable before anything is appended.
func (j *journal) reopen() error {
	if err := j.diskDir.SyncDir("."); err != nil {
		return err
	}
	file, err := j.diskDir.OpenFile(journalName, os.O_RDWR)
	if err != nil {
		return err
	}
	j.file.Close()
	j.file, j.replaced, j.allocated = file, false, 0
	j.reserve()
	return nil
}

// reserve allocates space ahead of the records, if the file system has any.
func (j *journal) reserve() {
	if j.allocated < j.end()+journalPrealloc/2 && j.diskDir.Reserve(j.file, j.end()+journalPrealloc) == nil {
		j.allocated = j.end() + journalPrealloc
	}
}

func (j *journal) close() {
	j.writing.Lock()
	defer j.writing.Unlock()
	j.file.Close()
	if j.broken == nil {
		j.broken = eggs.E("blockd.Journal", eggs.Unavailable, "closed")
	}
}
