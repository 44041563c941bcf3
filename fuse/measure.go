package fuse

import (
	"sync/atomic"
	"time"

	"eggsfs/internal/metrics"
)

// operation is a kind of request that is measured. Locks are not: they may wait for hours.
type operation int

const (
	opLookup operation = iota
	opGetAttr
	opSetAttr
	opCreate
	opOpen
	opRead
	opWrite
	opFlush
	opFsync
	opReadDir
	opMkdir
	opRmdir
	opUnlink
	opRename
	opLink
	opSymlink
	opReadlink
	opGetXattr
	opSetXattr
	opStatFS
	operations
	unmeasured
)

var operationNames = [operations]string{
	"lookup", "getattr", "setattr", "create", "open", "read", "write", "flush", "fsync", "readdir", "mkdir", "rmdir",
	"unlink", "rename", "link", "symlink", "readlink", "getxattr", "setxattr", "statfs",
}

// measures are what a mount counts.
type measures struct {
	took           [operations]metrics.Durations
	read, written  atomic.Uint64 // bytes
	openedByKernel atomic.Uint64
}

// Measure gives what the mount has done, if Config.Measure is set.
func (m *Mounted) Measure(to metrics.Sink) {
	if !m.fs.config.Measure {
		return
	}
	all, stats := &m.fs.measures, m.fs.vfs.Stats()
	for i := range all.took {
		if c := all.took[i].Counts(); c.Total() > 0 {
			to.Durations(metrics.MountTime, c, operationNames[i])
		}
	}
	to.Value(metrics.MountRead, float64(all.read.Load()))
	to.Value(metrics.MountWritten, float64(all.written.Load()))
	if m.fs.cache != nil {
		to.Value(metrics.MountCacheHits, float64(stats.CacheHits))
		to.Value(metrics.MountCacheMiss, float64(stats.CacheMisses))
		to.Value(metrics.MountCacheOpens, float64(all.openedByKernel.Load()))
	}
}

// observe records the latency of a request, if Config.Measure is set.
func (f *fileSystem) observe(op operation, begin time.Time) {
	if f.config.Measure && op != unmeasured {
		f.measures.took[op].Observe(time.Since(begin))
	}
}
