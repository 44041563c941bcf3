package statestore

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"eggsfs/eggs"
)

// A snapshot that a leader sends replaces the whole state of the group; snapshot_tables.go installs large ones. The
// store has no log of its own, so the installation has steps. Each is durable before the next one begins:
//
//	received  the stream is in a file, checked and fsynced
//	marked    the store says that the group is being replaced from that file
//	loading   the group's keys are removed, and those of the file written, in many writes
//	loaded    one write sets applied index, term and configuration, and removes the mark
//	flushed   that write is durable
//	removed   the file is removed; raft is told that the snapshot is installed
//
// A crash before "marked" leaves the old state, and the file is removed at the next start. A crash from then on until
// "flushed" leaves the mark, and the next start repeats "loading" from the file. Afterwards the new state is there.
// raft removes the log before the snapshot only after the last step.

// loadBytes is how many bytes of the file go into one write to the store.
const loadBytes = 1 << 20

// installState is a snapshot that was received and is not restored yet.
type installState struct {
	pending bool
	meta    groupMeta
	staged  *Staged // nil: it is in a file
}

// installDir is the directory for received snapshots.
func (s *Store) installDir() string { return s.fs.PathJoin(s.dir, "install") }

func (g *Group) installPath() string {
	return g.store.fs.PathJoin(g.store.installDir(), "group-"+g.id.String())
}

func (g *Group) reached(name string) {
	if g.store.step != nil {
		g.store.step(g.id, name)
	}
}

// snapshotSink receives a snapshot: raft.SnapshotSink. If nothing is written to it, it is the sink of a live
// snapshot, and does nothing.
type snapshotSink struct {
	g      *Group
	meta   groupMeta
	file   vfs.File
	staged *Staged // instead of file, if a receipt was written
	done   bool
}

// ID returns the name by which raft asks for the snapshot to restore.
func (k *snapshotSink) ID() string {
	if k.file == nil && k.staged == nil {
		return snapshotLive
	}
	return snapshotInstall
}

func (k *snapshotSink) Write(p []byte) (int, error) {
	if k.file == nil {
		if k.staged = k.g.findStaged(p); k.staged != nil {
			return len(p), nil
		}
		f, err := k.g.store.fs.Create(k.g.installPath()+".new", vfs.WriteCategoryUnspecified)
		if err != nil {
			return 0, k.g.store.fault("statestore.Group.Write", err)
		}
		k.file = f
	}
	n, err := k.file.Write(p)
	if err != nil {
		err = k.g.store.fault("statestore.Group.Write", err)
	}
	return n, err
}

// Close checks what was received, and makes it durable.
func (k *snapshotSink) Close() error {
	if k.staged != nil && !k.done {
		k.done = true
		if err := k.announced(k.g.id, &k.staged.meta); err != nil {
			return k.g.store.fault("statestore.Group.Close", err)
		}
		k.g.install = installState{pending: true, meta: k.meta, staged: k.staged}
	}
	if k.done || k.file == nil {
		return nil
	}
	k.done = true
	path, dir := k.g.installPath(), k.g.store.fs
	err := errors.Join(k.file.Sync(), k.file.Close())
	if err == nil {
		err = k.check(path + ".new")
	}
	if err == nil {
		err = dir.Rename(path+".new", path)
	}
	if err == nil {
		err = k.g.store.syncDir(k.g.store.installDir())
	}
	if err != nil {
		return k.g.store.fault("statestore.Group.Close", err)
	}
	k.g.install = installState{pending: true, meta: k.meta}
	k.g.reached("received")
	return nil
}

// check reads the whole file, and compares it with what raft announced.
func (k *snapshotSink) check(path string) error {
	f, err := k.g.store.fs.Open(path, vfs.SequentialReadsOption)
	if err != nil {
		return err
	}
	defer f.Close()
	r, err := openStream(f)
	if err != nil {
		return err
	}
	err = k.announced(r.group, &r.meta)
	for err == nil {
		_, _, err = r.next()
	}
	if err == io.EOF {
		err = nil
	}
	return err
}

// announced checks that a snapshot is the one that raft announced.
func (k *snapshotSink) announced(group eggs.GroupID, m *groupMeta) error {
	if group != k.g.id || m.index != k.meta.index || m.term != k.meta.term {
		return fmt.Errorf("%w: a snapshot of group %v at %d (term %d), announced as group %v at %d "+
			"(term %d)", eggs.Corrupt, group, m.index, m.term, k.g.id, k.meta.index, k.meta.term)
	}
	return nil
}

// Cancel removes what was received so far.
func (k *snapshotSink) Cancel() error {
	if k.done || k.file == nil {
		return nil
	}
	k.done = true
	return errors.Join(k.file.Close(), k.g.store.remove(k.g.installPath()+".new"))
}

// syncDir makes the names in a directory durable.
func (s *Store) syncDir(dir string) error {
	d, err := s.fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// remove removes a file, if it is there.
func (s *Store) remove(path string) error {
	if err := s.fs.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// openInstall returns the file that was received, or the receipt for its tables.
func (g *Group) openInstall() (*raft.SnapshotMeta, io.ReadCloser, error) {
	if !g.install.pending {
		return nil, nil, eggs.E("statestore.Group.Open", eggs.NotExist, "no snapshot was received")
	}
	if t := g.install.staged; t != nil {
		receipt := t.Receipt()
		return t.meta.snapshot(snapshotInstall, int64(len(receipt))), io.NopCloser(bytes.NewReader(receipt)), nil
	}
	f, err := g.store.fs.Open(g.installPath())
	if err != nil {
		return nil, nil, g.store.fault("statestore.Group.Open", err)
	}
	info, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, nil, g.store.fault("statestore.Group.Open", err)
	}
	return g.install.meta.snapshot(snapshotInstall, info.Size()), f, nil
}

// Restore replaces the group's state with the snapshot that was received before: raft.FSM. There is nothing
// to do if raft passes the live snapshot back, as it does at a start without NoSnapshotRestoreOnStart, or if
// the state is newer than the snapshot. The caller closes from.
func (g *Group) Restore(from io.ReadCloser) error {
	if !g.install.pending {
		r, err := openStream(from)
		if err == nil && (r.group != g.id || r.meta.index > g.AppliedIndex()) {
			err = fmt.Errorf("%w: a snapshot that did not come through Create", eggs.Invalid)
		}
		if err != nil {
			return g.store.fault("statestore.Group.Restore", err)
		}
		return nil
	}
	index, staged := g.install.meta.index, g.install.staged
	g.install = installState{}
	if staged != nil {
		return g.restoreStaged(staged)
	}
	g.apply.Lock()
	defer g.apply.Unlock()
	if index > g.AppliedIndex() {
		g.installFile()
		if err := g.updateLog(); err != nil {
			return err
		}
	}
	if err := g.store.remove(g.installPath()); err != nil {
		return g.store.fault("statestore.Group.Restore", err)
	}
	g.reached("removed")
	return nil
}

// updateLog tells the log what the state now holds.
func (g *Group) updateLog() error {
	if g.log == nil {
		return nil
	}
	m := g.meta.Load()
	return g.log.SetApplied(m.index, m.term)
}

// installFile marks the group as being replaced, and loads the file. A fault on the way ends the node: there
// is no whole state.
func (g *Group) installFile() {
	g.views.Lock()
	defer g.views.Unlock()
	g.cache.reset()
	mark := makePrefix(g.id, spaceInstall)
	err := g.store.db.Set(mark[:], []byte{metaVersion}, pebble.NoSync)
	if err == nil {
		err = g.store.Flush()
	}
	if err == nil {
		g.reached("marked")
		err = g.loadFile()
	}
	if err != nil {
		g.store.abort("statestore.Group.Restore", err)
	}
	g.restored()
}

// loadFile does the steps from "loading" to "flushed".
func (g *Group) loadFile() error {
	f, err := g.store.fs.Open(g.installPath(), vfs.SequentialReadsOption)
	if err != nil {
		return err
	}
	defer f.Close()
	r, err := openStream(f)
	if err != nil {
		return err
	}
	if err := g.loadPairs(r.next); err != nil {
		return err
	}
	b := g.store.db.NewBatch()
	defer b.Close()
	mark := makePrefix(g.id, spaceInstall)
	if err := errors.Join(g.putMeta(b, &r.meta), b.Delete(mark[:], nil)); err != nil {
		return err
	}
	if err := g.store.db.Apply(b, pebble.NoSync); err != nil {
		return err
	}
	g.reached("loaded")
	if err := g.store.Flush(); err != nil {
		return err
	}
	g.reached("flushed")
	g.meta.Store(&r.meta)
	return nil
}

// loadPairs replaces the machine's keys with the pairs that next returns, until it returns io.EOF.
func (g *Group) loadPairs(next func() (k, v []byte, err error)) error {
	prefix := makePrefix(g.id, spaceMachine)
	end := prefix.next()
	b := g.store.db.NewBatch()
	defer func() { b.Close() }()
	if err := b.DeleteRange(prefix[:], end[:], nil); err != nil {
		return err
	}
	for {
		k, v, err := next()
		if err != nil && err != io.EOF {
			return err
		}
		if err == nil {
			op := b.SetDeferred(len(prefix)+len(k), len(v))
			copy(op.Key[copy(op.Key, prefix[:]):], k)
			copy(op.Value, v)
			if err := op.Finish(); err != nil {
				return err
			}
		}
		if err == io.EOF || b.Len() >= loadBytes {
			if err := g.store.db.Apply(b, pebble.NoSync); err != nil {
				return err
			}
			g.reached("loading")
			b.Close()
			b = g.store.db.NewBatch()
		}
		if err == io.EOF {
			return nil
		}
	}
}

// resumeInstall repeats an installation that a crash interrupted, and removes the file of one that had not
// begun. It is called before the group is used.
func (g *Group) resumeInstall() error {
	mark := makePrefix(g.id, spaceInstall)
	_, marked, err := sourceGet(g.store.db, mark[:])
	if err == nil && marked {
		g.store.log.Warn("repeating the installation of a snapshot", "group", g.id.String())
		if err = g.loadFile(); err != nil && eggs.KindOf(err) == eggs.Other {
			err = fmt.Errorf("%w: group %v is half replaced by a snapshot: %w", eggs.Corrupt, g.id, err)
		}
	}
	path := g.installPath()
	if err == nil {
		err = errors.Join(g.store.remove(path), g.store.remove(path+".new"))
	}
	if err != nil {
		return g.store.fault("statestore.Store.Group", err)
	}
	return nil
}
