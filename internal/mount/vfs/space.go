package vfs

import (
	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// sizeAfter returns the file's size after a write of n bytes. io is held.
func (f *file) sizeAfter(off int64, n int, appends bool) int64 {
	if appends { // see placeWrite
		off = f.body.Size()
	}
	return max(f.body.Size(), off+int64(n))
}

// admit charges the file with size bytes to its quotas, and checks that disks can store them. It precedes beginChange,
// so that a refused change starts no version. A file that cannot be changed gets its error there. io is held.
func (f *file) admit(size int64) error {
	if f.err != nil || f.state == finished {
		return nil
	}
	s := f.info()
	if !s.HasName() {
		s.via.name = ""
	} else if !s.unpublished {
		f.charge.Rebase(f.body.Size())
	}
	f.charge.SetAnchor(s.at.anchor())
	return f.charge.Resize(f.fs.ctx, s.via.dir, s.via.name, size)
}

// admitContent is admit for a write or truncation. A write-once file whose change is refused is incomplete, and is not
// published. A changeable file keeps what was accepted, as on a local disk. io is held.
func (f *file) admitContent(size int64) error {
	err := f.admit(size)
	if k := eggs.KindOf(err); k != eggs.Quota && k != eggs.NoSpace {
		return err
	}
	if !f.isChangeable() {
		return f.failWrite(err)
	}
	f.commits.partial.Refused = true
	return err
}

// admitRange is admit for fallocate(2) of a range that ends at end. It holds no charge, and a refusal leaves the file
// as it is: programs go on without the allocation.
func (f *file) admitRange(mode uint32, end int64) error {
	if mode&unix.FALLOC_FL_PUNCH_HOLE != 0 {
		return nil
	}
	f.io.Lock()
	defer f.io.Unlock()
	defer f.charge.Shrink(f.body.Size())
	return f.admit(max(end, f.body.Size()))
}
