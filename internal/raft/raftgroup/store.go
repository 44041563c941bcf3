package raftgroup

import (
	"errors"
	"path/filepath"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/internal/raft/logarchive"
	"eggsfs/internal/raft/raftlog"
	"eggsfs/internal/raft/statestore"
)

// store is what a node keeps on its disk for all groups.
type store struct {
	log     *raftlog.Log
	archive *logarchive.Archive
	state   *statestore.Store

	beforeSync atomic.Pointer[func()]
}

// BeforeSync has f called before each sync of the log, so that a test can delay it.
func (h *Host) BeforeSync(f func()) { h.store.beforeSync.Store(&f) }

// commit is raftlog.Options.Commit.
func (s *store) commit(sync func() error) error {
	if f := s.beforeSync.Load(); f != nil {
		(*f)()
	}
	return sync()
}

// openStore opens log and state at the same time: each waits for the disk several times.
func openStore(c *Config) (*store, error) {
	c.fillStorage()
	s := &store{}
	var both errgroup.Group
	both.Go(func() (err error) {
		o := c.state
		o.InMemory, o.MustExist, o.Logger, o.Fatal = c.InMemory, c.MustExist, c.Logger, c.Fatal
		o.MinFree = c.MinFree
		s.state, err = statestore.Open(filepath.Join(c.Dir, "state"), o)
		return err
	})
	var err error
	s.log, err = raftlog.Open(filepath.Join(c.Dir, "raft.log"), raftlog.Options{
		MustExist: c.MustExist, Logger: c.Logger, Fatal: c.Fatal, NoSync: c.noSync, Commit: s.commit,
	})
	serr := both.Wait()
	switch {
	case err != nil && serr == nil:
		return nil, errors.Join(err, s.state.Close())
	case err == nil && serr != nil:
		return nil, errors.Join(serr, s.log.Close())
	case err != nil:
		return nil, errors.Join(err, serr)
	}
	if s.archive, err = logarchive.Open(filepath.Join(c.Dir, "raft.log.archive"), s.log.ID(), c.Logger); err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

func (s *store) close() error { return errors.Join(s.state.Close(), s.log.Close()) }

// abandon is close for a state that a hung entry still reads, for which Pebble's Close would panic. The process has to
// end before the directory can be opened again.
func (s *store) abandon() error { return errors.Join(s.state.Flush(), s.log.Close()) }

// replica is one group's part of the store.
type replica struct {
	log     *raftlog.Group
	archive *logarchive.Group
	state   *statestore.Group
}

func (s *store) replica(id eggs.GroupID, m statestore.Machine) (*replica, error) {
	state, err := s.state.Group(id, m)
	if err != nil {
		return nil, err
	}
	log := s.log.Group(id)
	if err := state.Attach(log); err != nil {
		return nil, err
	}
	r := &replica{log, s.archive.Group(id), state}
	r.checkArchive()
	return r, nil
}

// drop removes the log first: a log that begins above an empty state would be mistaken for data loss.
func (r *replica) drop() error {
	if err := r.log.Drop(); err != nil {
		return err
	}
	r.archive.Clear()
	return r.state.Drop()
}
