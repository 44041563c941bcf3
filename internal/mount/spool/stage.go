package spool

import "syscall"

// smallBytes is how far files of up to MinMemory may exceed Limits.TotalMemory before they too are staged: 256 files.
const smallBytes = 16 * mib

// maxStaged returns the number of spill files from which no file is staged: a quarter of the process's descriptors.
// Without descriptors for connections, no file could be closed.
func maxStaged() int64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return int64(limit.Cur / 4)
}

// staged reports whether the file is an overlay only for lack of memory or of a slot. As in memory, its bytes
// from end to size have not been written.
func (f *File) staged() bool { return f.over != nil && f.over.staged }

// keep puts a sequential write in memory, or stages a file of up to most bytes. If it reports false, the content is
// unchanged and must be streamed: a sequential write does not depend on a local disk.
func (f *File) keep(p []byte, off, most int64) bool {
	fits := f.over == nil && off+int64(len(p)) <= f.memoryLimit()
	prefersDisk := !fits || f.lim.memory.Load() > f.lim.TotalMemory+smallBytes
	if prefersDisk && f.stage(p, off, most) {
		return true
	}
	if !fits || f.over != nil {
		return false
	}
	f.writeBuffer(p, off)
	return true
}

// stage is the part of keep that writes to the spill file.
func (f *File) stage(p []byte, off, most int64) bool {
	to := off + int64(len(p))
	if to > most || f.lim.avoidsDisk() || f.admit(int64(len(p))) != nil {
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
