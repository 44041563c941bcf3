package spool

import (
	"errors"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/model/share"
)

const (
	// memorySpill takes the place of Limits.SpillMax for spill files in memory, in bytes. It is several spans, so that
	// checkpoints stay efficient.
	memorySpill = 128 * mib
	// diskRetry is how long new spill files are in memory after the local disk was full.
	diskRetry = time.Minute
)

// ErrLocalSpace is the error of a change that may have been made in part. The caller repeats it after the Checkpoint of
// a file with LocalBytes, or after Overdraw.
var ErrLocalSpace = errors.New("no local space for changes: see eggsfuse --spill-dir and --spill-max")

// LocalBytes returns how much local space a Checkpoint would free. It is positive if there is a spill file.
func (f *File) LocalBytes() (n int64) {
	o := f.over
	if o != nil && o.file != nil {
		n = max(o.used, 1)
	}
	if o != nil && o.merged != nil {
		n += o.merged.mine.LocalBytes()
	}
	if f.tail != nil {
		n += f.tail.bytes.LocalBytes()
	}
	return n
}

// Overdraw lets the next Write or Zero exceed Limits.SpillMax.
func (f *File) Overdraw() { f.overdraws = true }

// Scattered reports whether the next Send or Checkpoint may send far more than the changes. The first such version
// after ExpectVersions does not count: it divides the spans, so that the next ones are cheap.
func (f *File) Scattered() bool {
	if f.over == nil {
		return false
	}
	divides := f.series.enabled && f.series.last == nil
	return !divides && len(f.over.changed()) > share.Scattered
}

// admit checks that n more bytes are within the limit, after the buffer has been spilled.
func (f *File) admit(n int64) error {
	limit, overdraws := f.lim.SpillMax, f.overdraws
	if f.overdraws = false; f.over != nil && f.over.inMemory || f.lim.avoidsDisk() {
		limit = min(limit, memorySpill)
	}
	if f.lim.spill.Load()+int64(len(f.buffered()))+n > limit && !overdraws {
		return &eggs.Error{Op: "fuse.spill", Kind: eggs.NoSpace, Err: ErrLocalSpace}
	}
	return nil
}

func (l *Limits) avoidsDisk() bool { return time.Now().UnixNano() < l.diskRetryAt.Load() }
func (l *Limits) avoidDisk()       { l.diskRetryAt.Store(time.Now().Add(diskRetry).UnixNano()) }

// failure wraps an error of the spill file.
func (o *overlay) failure(err error) error {
	if !o.inMemory && (errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)) {
		o.lim.avoidDisk()
		return &eggs.Error{Op: "fuse.spill", Kind: eggs.NoSpace, Err: ErrLocalSpace}
	}
	return &eggs.Error{Op: "fuse.spill", Kind: eggs.IO, Err: err}
}

// open creates the spill file if necessary, in memory if the local disk is full or unusable.
func (o *overlay) open() (err error) {
	if o.file != nil {
		return nil
	}
	if !o.lim.avoidsDisk() {
		if o.file, err = createUnlinked(o.lim.SpillDir); err != nil {
			o.lim.avoidDisk()
		}
	}
	if o.inMemory = o.file == nil; o.inMemory {
		fd, err := unix.MemfdCreate("spill", unix.MFD_CLOEXEC)
		if err != nil {
			return o.failure(err)
		}
		o.file = os.NewFile(uintptr(fd), "spill")
	}
	o.lim.spillFiles.Add(1)
	return nil
}
