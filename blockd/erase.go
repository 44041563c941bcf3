package blockd

import (
	"errors"
	"maps"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/blockstore/diskqueue"
	"eggsfs/wire"
)

// erase removes a block permanently and answers with a proof. No application waits for an erase, so on a hard disk
// it has the priority of repair.
func (c *conn) erase(wc *wire.Certificate) error {
	cert, err := certOf(wc)
	if err != nil {
		return err
	}
	if !c.server.config.Auth.CheckErase(cert, wc.Mac) {
		return forbidden("blockd.Erase", cert)
	}
	c.known = true
	if s, err := c.server.serving(wc.Disk, true); err == nil && s.spinning() {
		s.journal.groups.await(c.server.ctx, s.queue)
		c.priority, c.began = diskqueue.Repair, time.Now()
	}
	s, err := c.begin(wc.Disk, true)
	if err != nil {
		return c.fail(err, 0)
	}
	defer c.end(s)
	if err := s.erase(record{kind: kindErased, id: cert.Block, mark: cert.Mark}); err != nil {
		return c.fail(err, 0)
	}
	return c.reply(&wire.BlockReply{Proof: &wire.Proof{
		Disk: wc.Disk, Block: wc.Block, Mac: c.server.config.Auth.EraseProof(cert),
	}})
}

// erase notes mark and tombstone, makes them durable, and unlinks, in this order.
func (s *service) erase(r record) error {
	if err := s.marks.note(r, maxTombstones); err != nil {
		return err
	}
	s.mu.Lock()
	s.unlinking[r.id]++
	s.mu.Unlock()
	var delay time.Duration
	if s.spinning() {
		delay = eraseCommitDelay
	}
	err := s.journal.append(r, delay, s.live)
	if err == nil {
		err = s.unlink(r.id)
	}
	s.mu.Lock()
	if s.unlinking[r.id]--; s.unlinking[r.id] == 0 {
		delete(s.unlinking, r.id)
	}
	s.mu.Unlock()
	if err != nil {
		return s.noteError(err)
	}
	return nil
}

// unlink removes a block from the segments, and its file if it has one. Neither is synced: the journal repeats the
// unlink until live has done that.
func (s *service) unlink(id eggs.BlockID) error {
	if err := s.segments.Erase(id); err != nil {
		return err
	}
	return s.removeFile(id)
}

// removeFile removes a block's file, if it has one.
func (s *service) removeFile(id eggs.BlockID) error {
	l := &s.shards[id.Shard()]
	l.Lock()
	defer l.Unlock()
	err := s.diskDir.Remove(nameOf(id))
	if errors.Is(err, eggs.NotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	s.addFiles(l, -1)
	s.mu.Lock()
	s.unlinked[id.Shard()] = true
	s.mu.Unlock()
	return nil
}

// live returns the records that the journal must still hold: marks and
// tombstones, and erases whose unlink has not happened. Unlinks that have are made durable.
func (s *service) live() ([]record, error) {
	s.mu.Lock()
	var pending []eggs.BlockID
	for id := range s.unlinking {
		pending = append(pending, id)
	}
	dirs := s.unlinked
	s.unlinked = map[eggs.ShardID]bool{}
	s.mu.Unlock()
	var err error
	for shard := range dirs {
		if err = s.diskDir.SyncDir(dirOf(shard)); err != nil {
			s.mu.Lock()
			maps.Copy(s.unlinked, dirs)
			s.mu.Unlock()
			break
		}
	}
	if err == nil {
		err = s.segments.Checkpoint()
	}
	if disk.IsShortage(err) || eggs.KindOf(err) == eggs.Unavailable {
		return nil, errLater
	}
	if err != nil {
		return nil, err
	}
	records := s.marks.records()
	for _, id := range pending {
		records = append(records, record{kind: kindErased, id: id})
	}
	return records, nil
}
