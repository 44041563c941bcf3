package spool

import (
	"context"
	"syscall"
	"time"
)

const (
	// maxSending is how many staged files are sent at a time: 96 MiB with files of 4 MiB and their parity.
	maxSending = 16
	// maxSendWait is how long a file waits for the others, which may belong to a shard that is unavailable.
	maxSendWait = 20 * time.Second
)

// maxStaged returns the number of spill files from which no file is staged: a quarter of the process's descriptors.
// Without descriptors for connections, no file could be closed.
func maxStaged() int64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return int64(limit.Cur / 4)
}

// staged reports whether the file is an overlay only because Limits.TotalMemory was exceeded. As in memory, its bytes
// from end to size have not been written.
func (f *File) staged() bool { return f.over != nil && f.over.staged }

// stage writes to the spill file what would fit in memory if other files did not use it. A Writer would buffer these
// bytes until the file is closed. If it reports false, the file is unchanged and must be streamed: a sequential write
// does not depend on a local disk.
func (f *File) stage(p []byte, off int64) bool {
	to := off + int64(len(p))
	if to > f.lim.FileMemory || f.lim.avoidsDisk() || f.admit(int64(len(p))) != nil {
		return false
	}
	if !f.staged() {
		if f.lim.spillFiles.Load() >= maxStaged() || f.ToOverlay() != nil {
			return false
		}
		f.over.staged = true
	}
	if f.over.write(p, off) != nil || f.over.inMemory {
		return false
	}
	f.end, f.size = to, max(f.size, to)
	return true
}

// unstage moves a staged file back to memory.
func (f *File) unstage() error {
	if !f.staged() {
		return nil
	}
	if err := f.over.read(f.resize(f.end), 0); err != nil {
		f.setBuffer(nil)
		return err
	}
	f.over.close()
	f.over = nil
	return nil
}

// AwaitTurn waits until there is memory to send a staged file, since its Writer holds all bytes until they are stored.
// The caller then calls done. Other files don't wait.
func (f *File) AwaitTurn(ctx context.Context) (done func()) {
	if f.staged() {
		l := f.lim
		l.makeSending.Do(func() { l.sending = make(chan struct{}, maxSending) })
		select {
		case l.sending <- struct{}{}:
			return func() { <-l.sending }
		case <-time.After(maxSendWait):
		case <-ctx.Done():
		}
	}
	return func() {}
}
