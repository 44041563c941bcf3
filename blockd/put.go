package blockd

import (
	"errors"
	"hash/crc32"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/blockstore/segment"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// directBytes is the size from which blocks are written with direct I/O.
// That costs a wait for the disk at each transfer, and saves the kernel the pages:
// a block is written once and mostly read by others, much later. Measured, it
// halves the CPU time and doubles the rate of a busy machine.
const directBytes = transferBytes

// put receives a block and answers with a proof. See the package comment for the order.
func (c *conn) put(wc *wire.Certificate) error {
	cert, err := c.authorize("blockd.Put", wc, c.server.config.Auth.CheckWrite)
	if err != nil {
		return err
	}
	left := wire.PutPayload(wc)
	s, err := c.begin(wc.Disk, true)
	if err != nil {
		return c.fail(err, left)
	}
	defer c.end(s)
	if err := s.marks.refuse(cert.Block); err != nil {
		return c.fail(err, left)
	}
	store, need := c.putFile, fileSize(cert.Size)
	if small, err := c.usesSegments(s, cert.Size); err != nil {
		return c.fail(s.noteError(err), left)
	} else if small {
		store, need = c.putRecord, segment.HeaderBytes+int64(cert.Size)
	}
	done, err := s.volume.admit(s.diskDir, need, c.lastPut.GetUseReserve() && cert.Label != [16]byte{})
	if err != nil {
		return c.fail(s.refused(err), left)
	}
	defer done()
	if half := c.lastPut.GetKeepHalfHeadroom(); half || c.lastPut.GetKeepHeadroom() {
		if err := s.checkHeadroom(half); err != nil {
			return c.fail(s.refused(err), left)
		}
	}
	sums := table(int(tableSize(cert.Size)))
	defer tables.Put(sums)
	c.progress()
	if _, err := io.ReadFull(c.in, *sums); err != nil {
		return errHangUp
	}
	left = int64(cert.Size)
	if found := combine(*sums); found != cert.CRC {
		return c.fail(badPage(cert.Disk, cert.Block, 0, cert.CRC, found), left)
	}
	switch left, err = store(s, cert, *sums); {
	case errors.Is(err, errHangUp):
		return err
	case err != nil:
		return c.fail(err, left)
	}
	return c.reply(c.prove(s, cert))
}

// prove counts a block that is durable, and returns the answer to its put.
func (c *conn) prove(s *service, cert auth.BlockCert) *wire.BlockReply {
	s.stats.puts.Add(1)
	s.stats.in.Add(uint64(cert.Size))
	return &wire.BlockReply{Proof: &wire.Proof{
		Disk: uint64(cert.Disk), Block: uint64(cert.Block), Mac: c.server.config.Auth.WriteProof(cert),
	}}
}

// putFile receives a block into a file of its own. left is as for receive.
func (c *conn) putFile(s *service, cert auth.BlockCert, sums []byte) (left int64, err error) {
	left = int64(cert.Size)
	err = s.storeFile(cert, sums, func(t *disk.Temp) (err error) {
		left, err = c.receive(s, t, cert, sums)
		return err
	})
	return left, err
}

// receivePages fills buf with the block's pages from off on, and verifies them. It returns how many bytes it has read.
func (c *conn) receivePages(cert auth.BlockCert, sums, buf []byte, off int64) (have int, err error) {
	for good := 0; good < len(buf); {
		c.progress()
		n, err := c.in.Read(buf[have:min(len(buf), have+wakeBytes)])
		have += n
		if err != nil && have < len(buf) {
			return have, errHangUp
		}
		// Verified while it is still in the processor's cache.
		whole := have / pageSize * pageSize
		first := (off + int64(good)) / pageSize * crcBytes
		if bad, w, f := checkPages(sums[first:], buf[good:whole]); bad >= 0 {
			return have, badPage(cert.Disk, cert.Block, off+int64(good)+int64(bad)*pageSize, w, f)
		}
		good = whole
	}
	return have, nil
}

// receive writes the data to t as it comes, verifying each page. left is what
// the client has yet to send when it fails.
func (c *conn) receive(
	s *service, t *disk.Temp, cert auth.BlockCert, sums []byte,
) (left int64, err error) {
	buf, free := transferFor(cert.Size)
	defer free()
	defer c.wake.After(1, 0) // after a failure the rest is read to the last byte, and thrown away
	left = int64(cert.Size)
	if err := t.Reserve(fileSize(cert.Size)); err != nil {
		return left, s.noteError(err)
	}
	direct := cert.Size >= directBytes && t.Direct(true)
	for left > 0 {
		want := int(min(left, int64(len(buf))))
		c.wake.After(wakeBytes, int(left)-want)
		if n, err := c.receivePages(cert, sums, buf[:want], int64(cert.Size)-left); err != nil {
			return left - int64(n), err
		}
		left -= int64(want)
		s.commits.yield()
		if _, err := t.Write(buf[:want]); err != nil {
			return left, s.noteError(err)
		}
	}
	if direct {
		t.Direct(false)
	}
	return 0, nil
}

// receivedFile is a complete block file that has yet to be synced and named.
type receivedFile struct {
	temp  *disk.Temp
	block eggs.BlockID
	err   error // of its commit
}

// storeFile makes a block durable in a file of its own. writeData writes the block's verified data.
func (s *service) storeFile(cert auth.BlockCert, sums []byte, writeData func(*disk.Temp) error) error {
	if !s.spinning() {
		f, err := s.writeFile(cert, sums, writeData)
		if err != nil {
			return err
		}
		s.commitFiles(f)
		return f.err
	}
	s.commits.begin()
	f, err := s.writeFile(cert, sums, writeData)
	if err != nil {
		s.commits.abort()
		return err
	}
	s.commits.commit(f, s.commitFiles)
	return f.err
}

// writeFile writes a block to a temporary file.
func (s *service) writeFile(cert auth.BlockCert, sums []byte, writeData func(*disk.Temp) error) (*receivedFile, error) {
	t, err := s.diskDir.Temp()
	if err != nil {
		return nil, s.noteError(err)
	}
	if err := writeData(t); err != nil {
		t.Discard()
		return nil, err
	}
	h := header{
		block: cert.Block, disk: cert.Disk, written: eggs.TimeOf(time.Now()),
		size: cert.Size, crc: cert.CRC, table: crc32.Checksum(sums, castagnoli), label: cert.Label,
	}
	tail := h.append(make([]byte, 0, headerBytes+len(sums)))
	_, err = t.Write(append(tail, sums...))
	if err == nil && s.spinning() {
		s.commits.yield()
		err = t.WriteBack()
	}
	if err != nil {
		t.Discard()
		return nil, s.noteError(err)
	}
	return &receivedFile{temp: t, block: cert.Block}, nil
}

// commitFiles makes each file durable under its name, or sets its error. All files take a step before any takes the
// next, so that the syncs of a step share one write of the file system's log, and their flushes.
func (s *service) commitFiles(files ...*receivedFile) {
	concurrently(files, func(f *receivedFile) {
		if err := f.temp.Sync(); err != nil {
			f.temp.Discard()
			f.err = s.noteError(err)
		}
	})
	named := map[eggs.ShardID][]*receivedFile{}
	for _, f := range files {
		if f.err == nil {
			f.err = s.commit(f.temp, f.block)
		}
		if shard := f.block.Shard(); f.err == nil {
			named[shard] = append(named[shard], f)
		}
	}
	concurrently(slices.Collect(maps.Keys(named)), func(shard eggs.ShardID) {
		if err := s.diskDir.SyncDir(dirOf(shard)); err != nil {
			for _, f := range named[shard] {
				f.err = s.noteError(err)
			}
		}
	})
}

// concurrently calls f for all items at once, and waits. A single item takes no goroutine.
func concurrently[T any](items []T, f func(T)) {
	if len(items) == 1 {
		f(items[0])
		return
	}
	var wg sync.WaitGroup
	for _, item := range items {
		wg.Go(func() { f(item) })
	}
	wg.Wait()
}

// commit gives a block its name, unless it has been erased meanwhile.
func (s *service) commit(t *disk.Temp, id eggs.BlockID) error {
	l := &s.shards[id.Shard()]
	l.Lock()
	defer l.Unlock()
	if !l.made {
		if err := s.diskDir.Mkdir(dirOf(id.Shard())); err != nil {
			t.Discard()
			return s.noteError(err)
		}
		l.made = true
	}
	renamed := false
	err := s.marks.unlessRefused(id, func() error {
		renamed = true
		replaced, err := t.Rename(nameOf(id))
		if err == nil && !replaced {
			s.addFiles(l, 1)
		}
		return err
	})
	switch {
	case err == nil:
		return nil
	case !renamed:
		t.Discard()
		return err
	case errors.Is(err, eggs.NotExist):
		l.made = false // somebody removed the directory: the next put makes it again
	}
	return s.noteError(err)
}

// refused returns the error for a client that was not admitted.
func (s *service) refused(err error) error {
	if errors.Is(err, eggs.NoSpace) {
		return &eggs.Error{Op: "blockd.Put", Err: err, Disks: []eggs.DiskID{s.id}}
	}
	return s.noteError(err)
}
