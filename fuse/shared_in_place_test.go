package fuse

import (
	"fmt"
	"slices"

	"golang.org/x/sys/unix"
)

// inPlaceRun is the workload of TestRandomMounts in which mounts change files together. Every result is that of the
// local disk. Where the guide makes no promise, it first does what the guide tells users to do:
//
//  1. A new file that is write-only or has O_TRUNC gets its name at its publish, unless another mount creates it too.
//  2. Appends of different mounts are ordered by their publish.
//  3. A descriptor that only reads sees what is published.
//  4. Of two replacements at once, one wins. wholeRun tests that.
//  5. Mounts do not share a file that has lost its last name, and may refuse to write it.
type inPlaceRun struct {
	*sharedRun
	slots [sharedSlots]*pairedFD
	files map[uint64]*pairedFile // by local inode
}

// pairedFD is a descriptor on a mount, and its twin on the local disk.
type pairedFD struct {
	mount, fd, twin, flags int
	file                   *pairedFile
}

// pairedFile is what the rules need to know of a file.
type pairedFile struct {
	creators []int // the mounts that have created it, while it may have no name yet
	creator  int   // its user
	emptiers []int // the mounts on which it may be a replacement
	changed  bool  // since it was last emptied
	appender int   // the mount that has appended last
}

func startInPlace(shared *sharedRun) (step, finish func()) {
	r := &inPlaceRun{sharedRun: shared, files: map[uint64]*pairedFile{}}
	return r.step, func() {
		r.closeAll(nil)
		r.lateWriter()
	}
}

// file returns the file of a name. That of a free name is a new value.
func (r *inPlaceRun) file(name string) *pairedFile {
	ino := r.inode(name)
	if r.files[ino] == nil || ino == 0 {
		r.files[ino] = &pairedFile{}
	}
	return r.files[ino]
}

func (r *inPlaceRun) step() {
	slot, m, name, op := r.IntN(sharedSlots), r.IntN(sharedMounts), r.name(), r.IntN(40)
	switch {
	case op < 5:
		r.stepOnNames(op, m, name, r.name())
	case op == 5:
		r.syncAll(r.file(name)) // rule 3
		r.compareFile(m, name)
	case op == 6:
		size := r.offset()
		r.reveal(m, name)
		r.beforeChange(r.file(name), size == 0)
		r.both(m, fmt.Sprint("truncate ", name, " ", size), func(m int) any { return unix.Truncate(r.at(m, name), size) })
	case r.slots[slot] == nil:
		r.openSlot(slot, m, name)
	case op < 11:
		r.closeSlot(slot)
	case r.fstat(r.slots[slot].twin).Nlink > 0:
		r.stepOnContent(op, slot)
	default: // rule 5
		if _, err := unix.Pwrite(r.slots[slot].fd, r.data(), r.offset()); err != unix.ESTALE {
			r.expect(r.slots[slot].mount, fmt.Sprintf("#%d pwrite", slot), err, nil)
		}
	}
}

// reveal applies rule 1 before a mount uses a name.
func (r *inPlaceRun) reveal(m int, name string) {
	if f := r.file(name); len(f.creators) > 0 && !slices.Equal(f.creators, []int{m}) {
		r.syncAll(f)
	}
}

func (r *inPlaceRun) stepOnNames(op, m int, name, to string) {
	r.reveal(m, name)
	if op == 2 {
		r.reveal(m, to)
	}
	f, replaced := r.file(name), r.file(to)
	f.changed = true
	r.changeName(op, m, name, to)
	if op < 2 && len(f.creators) > 0 { // rule 1
		r.syncAll(f)
	}
	if op < 2 && len(replaced.creators) > 0 { // its late close must leave the renamed file alone
		r.closeAll(replaced)
	}
}

// beforeChange applies rule 4: a file is not emptied while it may be a replacement with content.
func (r *inPlaceRun) beforeChange(f *pairedFile, empties bool) {
	switch {
	case !empties || !f.changed:
	case len(f.emptiers) > 1:
		r.closeAll(f)
	case len(f.emptiers) == 1:
		r.syncAll(f)
	}
	f.changed = true
}

func (f *pairedFile) emptiedOn(m int) {
	if f.changed = false; !slices.Contains(f.emptiers, m) {
		f.emptiers = append(f.emptiers, m)
	}
}

func (r *inPlaceRun) openSlot(slot, m int, name string) {
	flags := []int{unix.O_WRONLY, unix.O_RDWR, unix.O_RDWR}[r.IntN(3)] | []int{
		0, 0, unix.O_CREAT, unix.O_CREAT, unix.O_CREAT | unix.O_EXCL, unix.O_CREAT | unix.O_TRUNC, unix.O_TRUNC,
		unix.O_CREAT | unix.O_APPEND, unix.O_CREAT | unix.O_APPEND | unix.O_TRUNC,
	}[r.IntN(9)]
	f, isNew, truncates := r.file(name), r.inode(name) == 0, flags&unix.O_TRUNC != 0
	if flags&unix.O_CREAT == 0 || truncates && f.creator != r.user { // a replacement has its own creator
		r.reveal(m, name)
	}
	if truncates {
		r.beforeChange(f, true)
	}
	if flags&unix.O_EXCL != 0 && !isNew {
		r.become(refusedUser)
	}
	fd, err := r.open(m, name, flags)
	twin, want := r.open(onDisk, name, flags)
	if r.expect(m, fmt.Sprintf("#%d = open %s %s", slot, name, flagNames(flags)), err, want); err != nil {
		return
	}
	f = r.file(name)
	r.slots[slot] = &pairedFD{m, fd, twin, flags, f}
	isStream := flags&unix.O_ACCMODE == unix.O_WRONLY || truncates
	if isNew {
		f.creator = r.user
	}
	if isNew && isStream || truncates && len(f.creators) > 0 && !slices.Contains(f.creators, m) {
		f.creators = append(f.creators, m)
	}
	if truncates || isStream && flags&unix.O_EXCL != 0 {
		f.emptiedOn(m)
	}
}

// call makes a call on a descriptor and on its twin.
func (r *inPlaceRun) call(slot int, call string, do func(fd int) any) {
	d := r.slots[slot]
	r.expect(d.mount, fmt.Sprintf("#%d %s", slot, call), do(d.fd), do(d.twin))
}

func (r *inPlaceRun) stepOnContent(op, slot int) {
	d, off, data := r.slots[slot], r.offset(), r.data()
	f, readable := d.file, d.flags&unix.O_ACCMODE == unix.O_RDWR
	switch {
	case op < 24:
		r.write(slot, off, data)
	case op < 26:
		if r.beforeChange(f, off == 0); r.slots[slot] == nil {
			return
		}
		r.call(slot, fmt.Sprint("ftruncate ", off), func(fd int) any { return unix.Ftruncate(fd, off) })
		if off == 0 {
			f.emptiedOn(d.mount)
		}
	case op < 28:
		mode := []uint32{0, unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE}[op%2]
		f.changed = true
		r.call(slot, fmt.Sprint("fallocate ", mode, off, len(data)), func(fd int) any {
			return unix.Fallocate(fd, mode, off, int64(len(data)))
		})
	case op == 28:
		r.sync(slot)
	case !readable:
	case op < 31:
		r.call(slot, "lseek SEEK_END", func(fd int) any { return fmt.Sprint(unix.Seek(fd, 0, unix.SEEK_END)) })
	default:
		r.call(slot, fmt.Sprint("pread ", off, len(data)), func(fd int) any { return readAt(fd, off, len(data)) })
	}
}

func (r *inPlaceRun) write(slot int, off int64, data []byte) {
	d := r.slots[slot]
	f, appends := d.file, d.flags&unix.O_APPEND != 0
	if appends && f.appender != d.mount { // rule 2
		for i, other := range r.slots {
			if other != nil && other.file == f && other.mount == f.appender && other.flags&unix.O_APPEND != 0 {
				r.sync(i)
			}
		}
		f.appender = d.mount
	}
	if len(f.emptiers) > 1 && f.changed { // rule 4
		off = max(off, 1)
	}
	f.changed = true
	r.call(slot, fmt.Sprint("pwrite ", off, len(data)), func(fd int) any { return fmt.Sprint(unix.Pwrite(fd, data, off)) })
	if appends { // rule 2: until then, the kernel may cache the bytes where it has expected the end of the file
		r.fstat(d.fd)
	}
}

func (r *inPlaceRun) sync(slot int) { r.call(slot, "fsync", syncMounted) }

// syncMounted is fsync(2), but spares the local disk.
func syncMounted(fd int) any {
	var fs unix.Statfs_t
	if err := unix.Fstatfs(fd, &fs); err != nil || fs.Type != unix.FUSE_SUPER_MAGIC {
		return err
	}
	return unix.Fsync(fd)
}

func (r *inPlaceRun) syncAll(f *pairedFile) {
	for slot, d := range r.slots {
		if d != nil && d.file == f {
			r.sync(slot)
		}
	}
	f.creators = nil
}

// closeSlot syncs first if this process keeps the file open on the mount, since then its last close publishes.
func (r *inPlaceRun) closeSlot(slot int) {
	d := r.slots[slot]
	if slices.ContainsFunc(r.slots[:], func(x *pairedFD) bool {
		return x != nil && x != d && x.file == d.file && x.mount == d.mount
	}) {
		r.sync(slot)
	}
	r.call(slot, "close", func(fd int) any { return r.close(fd) })
	r.slots[slot] = nil
}

// closeAll closes the descriptors of a file, or with nil all.
func (r *inPlaceRun) closeAll(f *pairedFile) {
	for slot, d := range r.slots {
		if d != nil && (f == nil || d.file == f) {
			r.closeSlot(slot)
		}
	}
}

// lateWriter evicts a mount that has an unpublished write. If another mount overwrites those bytes, the close must
// fail and change nothing. Otherwise it must succeed.
func (r *inPlaceRun) lateWriter() {
	const name = "late"
	m, overwritten := r.IntN(sharedMounts), r.IntN(3) > 0
	start := func(slot, m int, text string) {
		d := &pairedFD{mount: m, file: &pairedFile{}}
		var err error
		d.fd, err = r.open(m, name, unix.O_RDWR|unix.O_CREAT)
		r.expect(m, "open "+name, err, nil)
		d.twin, err = r.open(onDisk, name, unix.O_RDWR|unix.O_CREAT)
		r.ok(err)
		r.slots[slot] = d
		r.write(slot, 0, []byte(text))
	}
	start(0, m, "the first version")
	r.closeSlot(0)
	start(0, m, "evicted")
	r.evict(m)
	var want error
	if overwritten {
		start(1, (m+1)%sharedMounts, "a later write")
		r.closeSlot(1)
		want = unix.EIO
	}
	r.expect(m, "close", r.close(r.slots[0].fd), want)
	r.compareFile((m+2)%sharedMounts, name)
}
