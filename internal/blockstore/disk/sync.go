package disk

import (
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// dirSync lets callers that sync the same directory share syncs.
type dirSync struct {
	running sync.Mutex // held by the round that is being synced
	round   *syncRound // the round that has not begun, or nil; under Dir.syncMu
}

// syncRound is one sync, for all callers that came before it began.
type syncRound struct {
	once sync.Once
	err  error
}

// SyncDir makes the names in a directory durable. Callers that come during a sync share the next one.
func (f *Dir) SyncDir(name string) error {
	f.syncMu.Lock()
	s := f.syncs[name]
	if s == nil {
		s = &dirSync{}
		f.syncs[name] = s
	}
	if s.round == nil {
		s.round = &syncRound{}
	}
	round := s.round
	f.syncMu.Unlock()
	round.once.Do(func() {
		s.running.Lock()
		defer s.running.Unlock()
		f.syncMu.Lock()
		s.round = nil // a later caller may have renamed too late for this one
		f.syncMu.Unlock()
		round.err = f.syncDir(name)
	})
	return round.err
}

func (f *Dir) syncDir(name string) error {
	defer f.writes.begin(syncCall).end()
	if err := f.faulty("sync", name); err != nil {
		return wrap("disk.SyncDir", f.at(name), err)
	}
	d, err := f.OpenFile(name, os.O_RDONLY|unix.O_DIRECTORY)
	if err != nil {
		return err
	}
	defer d.Close()
	if err := d.Sync(); err != nil {
		return wrap("disk.SyncDir", f.at(name), err)
	}
	return nil
}

func fdatasync(file *os.File) error {
	for {
		if err := unix.Fdatasync(int(file.Fd())); err != unix.EINTR {
			return err
		}
	}
}

func syncPath(path string, fault func(op, name string) error) error {
	if fault != nil {
		if err := fault("sync", path); err != nil {
			return err
		}
	}
	d, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}
