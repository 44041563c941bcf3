package raftlog

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"go.etcd.io/bbolt"

	"eggsfs/internal/durable"
)

const (
	// shrinkFrom is from which size on a log file is made smaller: twice what it has when no group keeps it
	// from being truncated.
	shrinkFrom = 2 * DefaultLimit

	// shrinkShare is what part of the file may be in use at most. Copying that takes less than a second.
	shrinkShare = 4

	shrinkBatch = 4 << 20 // bytes of one commit to the copy
)

// shrink rewrites the log file if most of its pages are free. bbolt never gives pages back. So a log that
// was long once, because a group or the receiver of a snapshot needed it, would keep its size forever.
// Without space for the copy everything stays as it is. The node's directory is locked: no other process waits
// for this file.
func (l *Log) shrink(used, size int64) error {
	from := l.options.shrinkFrom
	if from == 0 {
		from = shrinkFrom
	}
	if size < from || used > size/shrinkShare {
		return nil
	}
	fresh := l.path + ".small"
	if err := os.Remove(fresh); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	err := l.guard(func() error { return l.copyTo(fresh) })
	if err == nil {
		err = os.Rename(fresh, l.path)
	}
	if err == nil && !l.options.NoSync {
		err = durable.SyncDir(filepath.Dir(l.path))
	}
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		l.log.Warn("not enough free space to compact the log file", "bytes", size, "used", used)
		return os.Remove(fresh)
	}
	return err
}

// copyTo copies the log file, and syncs the copy.
func (l *Log) copyTo(path string) error {
	old, err := bbolt.Open(l.path, 0o600, boltOptions())
	if err != nil {
		return err
	}
	o := boltOptions()
	o.NoSync, o.InitialMmapSize = true, 0
	small, err := bbolt.Open(path, 0o600, o)
	if err != nil {
		return errors.Join(err, old.Close())
	}
	err = bbolt.Compact(small, old, shrinkBatch)
	if err == nil && !l.options.NoSync {
		err = small.Sync()
	}
	return errors.Join(err, small.Close(), old.Close())
}

func boltOptions() *bbolt.Options {
	return &bbolt.Options{
		Timeout:         lockTimeout,
		NoFreelistSync:  true,
		FreelistType:    bbolt.FreelistMapType,
		InitialMmapSize: mapBytes,
		NoStatistics:    true,
	}
}
