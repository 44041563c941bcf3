package statestore

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"eggsfs/eggs"
)

// A large snapshot is written to Pebble tables while it arrives, and the store then ingests them. No key passes through
// a memtable or a compaction, and the group serves its old state until the last step:
//
//	staged    the tables are written and fsynced, and the stream's checksum was right
//	ingested  one record of Pebble's manifest replaces all keys of the group, its meta record included
//	removed   raft is told that the snapshot is installed
//
// A crash before "ingested" leaves the old state, and Open removes the tables. Afterwards the new state is there.

const (
	// tableBytes is the size of a staged table. The writer holds its index and its filter in memory, and a later
	// compaction that touches one key rewrites all of it.
	tableBytes = 32 << 20

	// stagingFree is the free space beyond Options.MinFree below which no further table is begun. The log, the store
	// and the tables of concurrent snapshots grow meanwhile.
	stagingFree = 8 * tableBytes

	// stagingSync is after how many bytes writeback of a table starts, so that its fsync does not delay the log's.
	stagingSync = 1 << 20

	stagedPrefix = "tables-"
	receiptMagic = "EGGSTBL1"
)

// Staged is a group's state in tables that are not part of the store yet.
type Staged struct {
	g      *Group
	number uint64 // unique in this process
	meta   groupMeta
	paths  []string

	writer *sstable.Writer // of the last table, until it is complete
	lower  []byte          // where its range begins
	last   []byte          // the key that was added last
	key    []byte          // scratch
}

// Stage reads a snapshot's stream up to its end into tables. The caller gives raft the Receipt in place of the stream,
// and calls Discard in any case. Stage fails with Kind Corrupt if the stream is damaged, and with NoSpace.
func (g *Group) Stage(stream io.Reader) (*Staged, error) {
	const op = "statestore.Group.Stage"
	r, err := openStream(stream)
	if err == nil && r.group != g.id {
		err = fmt.Errorf("%w: a snapshot of group %v, announced as group %v", eggs.Corrupt, r.group, g.id)
	}
	if err != nil {
		return nil, g.store.fault(op, err)
	}
	r.unsized = true
	t, err := g.stage(&r.meta, func(add func(k, v []byte) error) error {
		for {
			k, v, err := r.next()
			if err == io.EOF {
				return nil
			}
			if err == nil {
				err = add(k, v)
			}
			if err != nil {
				return err
			}
		}
	})
	if err != nil {
		return nil, g.store.fault(op, err)
	}
	g.staged.Store(t.number, t)
	g.reached("staged")
	return t, nil
}

// stage writes the meta record, and the machine's pairs that fill adds in order.
func (g *Group) stage(meta *groupMeta, fill func(add func(k, v []byte) error) error) (*Staged, error) {
	t := &Staged{g: g, number: g.store.stagings.Add(1), meta: *meta}
	first, prefix, end := makePrefix(g.id, spaceMeta), makePrefix(g.id, spaceMachine), makePrefix(g.id, spaceEnd)
	err := t.add(first[:], meta.encode())
	if err == nil {
		err = fill(func(k, v []byte) error {
			t.key = append(append(t.key[:0], prefix[:]...), k...)
			return t.add(t.key, v)
		})
	}
	if err == nil {
		err = t.finishTable(end[:])
	}
	if err != nil {
		if t.writer != nil {
			_ = t.writer.Close()
		}
		t.removeTables()
		return nil, err
	}
	return t, nil
}

func (t *Staged) add(key, value []byte) error {
	if bytes.Compare(key, t.last) <= 0 {
		return fmt.Errorf("%w: key %x follows %x", eggs.Corrupt, key, t.last)
	}
	t.last = append(t.last[:0], key...)
	s := t.g.store
	if t.writer != nil && t.writer.Raw().EstimatedSize() >= s.tableBytes {
		if err := t.finishTable(key); err != nil {
			return err
		}
		if usage, err := s.fs.GetDiskUsage(s.dir); err == nil && usage.AvailBytes < s.minFree+stagingFree {
			return fmt.Errorf("%w: %d bytes are free, too few for the rest of the snapshot", eggs.NoSpace,
				usage.AvailBytes)
		}
	}
	if t.writer == nil {
		path := s.fs.PathJoin(s.installDir(), fmt.Sprintf("%s%d-%d.sst", stagedPrefix, t.number, len(t.paths)))
		f, err := s.fs.Create(path, vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		f = vfs.NewSyncingFile(f, vfs.SyncingFileOptions{BytesPerSync: stagingSync})
		t.paths, t.lower = append(t.paths, path), bytes.Clone(key)
		t.writer = sstable.NewWriter(objstorageprovider.NewFileWritable(f), s.tableOptions)
	}
	return t.writer.Set(key, value)
}

// finishTable completes and fsyncs the last table. It deletes the older keys from its first one up to upper, so that
// the tables together replace the whole group.
func (t *Staged) finishTable(upper []byte) error {
	w := t.writer
	t.writer = nil
	return errors.Join(w.DeleteRange(t.lower, bytes.Clone(upper)), w.Close())
}

// Receipt returns the bytes that stand for the tables when they are written to a sink of Create.
func (t *Staged) Receipt() []byte {
	return binary.BigEndian.AppendUint64([]byte(receiptMagic), t.number)
}

// findStaged returns the tables that receipt stands for, or nil.
func (g *Group) findStaged(receipt []byte) *Staged {
	number, ok := bytes.CutPrefix(receipt, []byte(receiptMagic))
	if !ok || len(number) != 8 {
		return nil
	}
	found, _ := g.staged.Load(binary.BigEndian.Uint64(number))
	t, _ := found.(*Staged)
	return t
}

// claim reports whether the caller is the first to ask for the tables, and so the one to remove them.
func (t *Staged) claim() bool {
	_, ok := t.g.staged.LoadAndDelete(t.number)
	return ok
}

// Discard removes the tables, unless Restore has taken them.
func (t *Staged) Discard() {
	if t.claim() {
		t.removeTables()
	}
}

func (t *Staged) removeTables() {
	for _, path := range t.paths {
		if err := t.g.store.remove(path); err != nil {
			t.g.store.log.Warn("a table of a snapshot was not removed", "err", err)
		}
	}
}

// restoreStaged replaces the group's state with the tables, if they are newer.
func (g *Group) restoreStaged(t *Staged) error {
	if !t.claim() {
		return eggs.E("statestore.Group.Restore", eggs.NotExist, "the snapshot was discarded")
	}
	defer t.removeTables()
	g.apply.Lock()
	defer g.apply.Unlock()
	if t.meta.index > g.AppliedIndex() {
		if err := g.ingest(t); err != nil {
			return g.store.fault("statestore.Group.Restore", err)
		}
		if err := g.updateLog(); err != nil {
			return err
		}
	}
	g.reached("removed")
	return nil
}

// ingest makes the tables the group's state, durably. After an error the old state stays. The caller holds apply.
func (g *Group) ingest(t *Staged) error {
	// If a memtable had keys of the group, Pebble would make the writers of all groups wait for its flush.
	if err := g.store.Flush(); err != nil {
		return err
	}
	g.views.Lock()
	defer g.views.Unlock()
	var err error
	if g.store.openViews[g.id].Load() == 0 {
		// The old keys go at once, and the tables go to the lowest level, where no compaction has to move them.
		lo, hi := makePrefix(g.id, spaceMeta), makePrefix(g.id, spaceEnd)
		span := pebble.KeyRange{Start: lo[:], End: hi[:]}
		_, err = g.store.db.IngestAndExcise(context.Background(), t.paths, nil, nil, span)
	} else {
		// An excise would remove the old keys from open views too. The tables' range deletions do not.
		err = g.store.db.Ingest(context.Background(), t.paths)
	}
	if err != nil {
		return err
	}
	meta := t.meta
	g.meta.Store(&meta)
	g.cache.reset()
	g.reached("ingested")
	g.restored()
	return nil
}

// removeStaged removes the tables that an earlier process staged. Those that it ingested have another link.
func (s *Store) removeStaged() error {
	names, err := s.fs.List(s.installDir())
	for _, name := range names {
		if strings.HasPrefix(name, stagedPrefix) {
			err = errors.Join(err, s.remove(s.fs.PathJoin(s.installDir(), name)))
		}
	}
	return err
}
