package fuse

import (
	"fmt"
	"slices"

	"golang.org/x/sys/unix"
)

// wholeRun is the workload of TestRandomMounts in which files appear whole at their close. The local file gets the
// content of a descriptor at its close, and so takes it through renames, links, removals and chmods. The rules are:
//
//  1. Of the replacements of a file that are open at once, the last to begin writing wins.
//  2. Any other second writer gets EROFS, and so does a write to a finished file. Its file is not published then.
//  3. A descriptor that has written nothing replaces only the version that it has opened or truncated.
//  4. A new file gets its name at its close, unless another file has got that by a rename.
//  5. Other programs on the writer's mount get the whole published file, by its name and through older descriptors.
//
// In a changeable directory it makes only replacements.
type wholeRun struct {
	*sharedRun
	slots [sharedSlots]*wholeFD
	files map[uint64]*wholeFile // by local inode
	begun int                   // counts the replacements
}

// wholeFile is a file that may have no entry yet.
type wholeFile struct {
	name     string // while it has no entry
	fd       int    // on the local disk; 0: it has no entry
	versions int
	winner   int // when the replacement that was published last had begun
	inPlace  int // the last version that had content, and was no replacement
}

// wholeFD is a descriptor, and its unpublished content.
type wholeFD struct {
	mount, fd, flags, user int
	file                   *wholeFile
	name                   string
	creates                bool
	version                int // that it has opened or truncated
	emptied, finished      bool
	written, refused       bool
	begun                  int // 0: it is no replacement
	content                []byte
}

func startWholeFiles(shared *sharedRun) (step, finish func()) {
	r := &wholeRun{sharedRun: shared, files: map[uint64]*wholeFile{}}
	return r.step, func() { r.closeIf(func(*wholeFD) bool { return true }) }
}

func (r *wholeRun) anyOpen(match func(*wholeFD) bool) bool {
	return slices.ContainsFunc(r.slots[:], func(d *wholeFD) bool { return d != nil && match(d) })
}

func (r *wholeRun) closeIf(match func(*wholeFD) bool) {
	for slot, d := range r.slots {
		if d != nil && match(d) {
			r.closeSlot(slot)
		}
	}
}

// file returns the file that has a name or is being created under it, or nil.
func (r *wholeRun) file(name string) *wholeFile {
	for _, d := range r.slots {
		if d != nil && d.file.name == name {
			return d.file
		}
	}
	return r.files[r.inode(name)]
}

// isOpenOn reports whether a mount shows this process a file that it is writing, instead of the published one.
func (r *wholeRun) isOpenOn(m int, name string) bool {
	f := r.file(name)
	return r.anyOpen(func(d *wholeFD) bool { return d.mount == m && (d.file == f || d.creates && d.name == name) })
}

func (r *wholeRun) isBeingCreated(name string) bool {
	return r.anyOpen(func(d *wholeFD) bool { return d.creates && d.name == name })
}

// isCreatedOn reports whether a mount is still creating the file of a name, which another may have published and moved.
func (r *wholeRun) isCreatedOn(m int, name string) bool {
	return r.anyOpen(func(d *wholeFD) bool { return d.creates && d.mount == m && d.file == r.file(name) })
}

func (r *wholeRun) step() {
	slot, m, name, to, op := r.IntN(sharedSlots), r.IntN(sharedMounts), r.name(), r.name(), r.IntN(30)
	if d := r.slots[slot]; d != nil && !r.changeable && !r.isBeingCreated(d.name) && !r.isCreatedOn(d.mount, d.name) {
		r.compareAsStranger(d.mount, d.name)
	}
	switch isOpen := r.slots[slot] != nil; {
	case op >= 17 && isOpen:
		r.write(slot)
	case op >= 8 && isOpen:
		r.closeSlot(slot)
	case r.isOpenOn(m, name):
	case op >= 8:
		r.openSlot(slot, m, name)
	case op >= 5:
		r.compareFile(m, name)
	case op > 2 || !r.isOpenOn(m, to):
		pending := r.file(to)
		if op == 2 && r.isBeingCreated(to) { // it would fail, and its user would find a placeholder
			return
		}
		r.changeName(op, m, name, to)
		if pending != nil && pending.fd == 0 && r.inode(to) != 0 { // rule 4
			r.closeIf(func(d *wholeFD) bool { return d.file == pending })
		}
	}
}

func (r *wholeRun) openSlot(slot, m int, name string) {
	choices := []int{unix.O_TRUNC, unix.O_TRUNC, unix.O_TRUNC, unix.O_EXCL, 0, unix.O_APPEND}
	flags := unix.O_WRONLY | unix.O_CREAT | choices[r.IntN(4)]
	if !r.changeable {
		flags = (1 + r.IntN(2)) | unix.O_CREAT | choices[r.IntN(len(choices))]
	}
	d := &wholeFD{mount: m, flags: flags, name: name, file: r.file(name)}
	d.emptied = flags&(unix.O_TRUNC|unix.O_EXCL) != 0
	d.creates = d.file == nil || d.file.fd == 0
	if d.creates && r.changeable { // the later of two users would need the right to open the other's file
		r.become(sharedUsers[0])
	}
	var want, err error
	switch {
	case d.file == nil && flags&unix.O_EXCL != 0 && r.isBeingCreated(name): // a reservation may last until its close
		return
	case d.file == nil:
		d.file = &wholeFile{name: name}
	case flags&unix.O_EXCL != 0:
		r.become(refusedUser)
		want = unix.EEXIST
	case !d.creates:
		_, want = r.open(onDisk, name, flags&unix.O_ACCMODE)
		d.finished = !d.emptied && r.fstat(d.file.fd).Size > 0
		if want == nil && d.finished && flags&unix.O_APPEND != 0 {
			want = unix.EROFS
		}
	}
	if r.IntN(8) == 0 {
		d.fd, err = r.openBelowRenamed(m, name, flags)
	} else {
		d.fd, err = r.open(m, name, flags)
	}
	r.expect(m, fmt.Sprintf("#%d = open %s %s", slot, name, flagNames(flags)), err, want)
	if err == nil {
		d.user, d.version, r.slots[slot] = r.user, d.file.versions, d
	}
}

func (r *wholeRun) write(slot int) {
	d, off, data := r.slots[slot], r.offset(), r.data()
	if r.IntN(4) > 0 || d.flags&unix.O_APPEND != 0 || r.changeable && !d.written {
		off = int64(len(d.content))
	}
	if d.finished && r.IntN(2) == 0 {
		r.expect(d.mount, fmt.Sprintf("#%d ftruncate 0", slot), unix.Ftruncate(d.fd, 0), nil)
		d.finished, d.emptied, d.version = false, true, d.file.versions
		return
	}
	_, err := unix.Pwrite(d.fd, data, off)
	replaces := d.emptied && off == 0
	var want error
	if d.finished || !d.written && r.isSecondWriter(d, replaces) {
		want = unix.EROFS
	}
	if d.file.fd != 0 && r.fstat(d.file.fd).Nlink == 0 && (err == nil || err == unix.EROFS) { // nobody can tell
		want = err
	}
	r.expect(d.mount, fmt.Sprintf("#%d pwrite %d %d", slot, off, len(data)), err, want)
	if d.refused = err != nil; d.refused {
		if r.IntN(2) == 0 { // as scp(1) does
			r.expect(d.mount, fmt.Sprintf("#%d ftruncate 0", slot), unix.Ftruncate(d.fd, 0), unix.EROFS)
		}
		r.closeSlot(slot)
		return
	}
	if !d.written && replaces {
		r.begun++
		d.begun = r.begun
	}
	d.written = true
	d.content = append(d.content, make([]byte, max(0, int(off)+len(data)-len(d.content)))...)
	copy(d.content[off:], data)
}

// isSecondWriter is rule 2, for the first write of a descriptor.
func (r *wholeRun) isSecondWriter(d *wholeFD, replaces bool) bool {
	f := d.file
	if r.anyOpen(func(x *wholeFD) bool { return x.file == f && x.written && !x.hasLost() && (x.begun == 0 || !replaces) }) {
		return true
	}
	if replaces {
		return f.inPlace > d.version
	}
	return f.versions > d.version && r.fstat(f.fd).Size > 0
}

// hasLost is rule 1.
func (d *wholeFD) hasLost() bool { return d.begun != 0 && d.begun < d.file.winner }

func (r *wholeRun) closeSlot(slot int) {
	d := r.slots[slot]
	f, err := d.file, r.close(d.fd)
	if d.refused && err == unix.EROFS {
		err = nil
	}
	r.expect(d.mount, fmt.Sprintf("#%d close", slot), err, nil)
	r.slots[slot] = nil
	isReserved := r.anyOpen(func(x *wholeFD) bool { return x.file == f && x.flags&unix.O_EXCL != 0 })
	switch {
	case d.refused, d.hasLost():
	case f.fd == 0 && r.inode(f.name) != 0: // rule 4
	case d.written:
		r.publish(d)
	case f.versions != d.version: // rule 3
	case f.fd == 0 && (d.emptied || !isReserved), f.fd != 0 && d.emptied && r.fstat(f.fd).Size > 0:
		r.publish(d)
	}
}

// publish gives the local file the content of a descriptor.
func (r *wholeRun) publish(d *wholeFD) {
	defer r.become(r.user)
	r.become(0)
	f := d.file
	if f.fd == 0 {
		fd, err := r.open(onDisk, f.name, unix.O_RDWR|unix.O_CREAT)
		r.ok(err)
		r.ok(unix.Fchown(fd, d.user, d.user))
		f.fd, f.name, r.files[r.fstat(fd).Ino] = fd, "", f
	}
	if d.creates && int(r.fstat(f.fd).Uid) != d.user { // a new file inherits nothing from another user's
		r.ok(unix.Fchown(f.fd, d.user, d.user))
		r.ok(unix.Fchmod(f.fd, 0o666))
	}
	r.ok(unix.Ftruncate(f.fd, 0))
	_, err := unix.Pwrite(f.fd, d.content, 0)
	r.ok(err)
	f.versions++
	f.winner = max(f.winner, d.begun)
	if d.written && d.begun == 0 {
		f.inPlace = f.versions
	}
}
