package fuse

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// The jobs of TestRandomPrograms. Documents are replaced, edited, renamed, linked and removed. The log is appended to
// and rotated. The counter is updated under its lock, and lists its updates.

const logName, counterName = "log", "counter"

var documents = []string{"a", "a", "a", "b"}

var allJobs = []func(*program){
	(*program).save, (*program).edit, (*program).read, (*program).appendLines, (*program).count, (*program).count,
	(*program).changeName, (*program).rotateLog, (*program).moveFolder,
}

func (p *program) document() string { return documents[p.IntN(len(documents))] }

func (p *program) createFiles() {
	for _, name := range []string{"a", "b", counterName} {
		f := p.open(name, unix.O_WRONLY|unix.O_CREAT|unix.O_TRUNC)
		f.write(p.newLine())
		f.close()
	}
}

// save replaces a document.
func (p *program) save() {
	flags := []int{unix.O_WRONLY | unix.O_TRUNC, unix.O_RDWR | unix.O_TRUNC, unix.O_RDWR}[p.IntN(3)]
	f := p.open(p.document(), flags|unix.O_CREAT)
	if f == nil {
		return
	}
	locks := p.happens(unlocksMidway, 2) && p.lockHolders[documents[0]] == nil
	ok := !locks || f.lock(documents[0])
	ok = ok && (flags&unix.O_TRUNC != 0 || f.truncate(0)) && f.write(p.newLine())
	for range p.IntN(3) {
		switch {
		case !ok:
		case p.happens(syncsMidway, 2):
			ok = f.fsync()
		case p.happens(linksMidway, 3):
			p.link(f.name, p.document())
		case locks:
			ok, locks = f.unlock(), false
		}
		ok = ok && f.write(p.newLine())
	}
	if ok && p.events[syncsAtEnd] {
		f.fsync()
	}
	f.close()
}

// edit changes a document in place.
func (p *program) edit() {
	f := p.open(p.document(), unix.O_RDWR)
	if f == nil {
		return
	}
	ok := f.seek(p.IntN(100)) && f.write(p.newLine())
	if ok && p.IntN(3) == 0 {
		ok = f.truncate(1 + p.IntN(100))
	}
	if ok && p.events[syncsAtEnd] {
		f.fsync()
	}
	f.close()
}

// read reads a document in two parts.
func (p *program) read() {
	f := p.open(p.document(), unix.O_RDONLY)
	if f == nil {
		return
	}
	head, _ := f.read(1 + p.IntN(8))
	rest, _ := f.read(0)
	f.checkWhole(append(head, rest...))
	f.close()
}

func (p *program) appendLines() {
	f := p.open(logName, []int{unix.O_WRONLY, unix.O_RDWR}[p.IntN(4)/3]|unix.O_CREAT|unix.O_APPEND)
	if f == nil {
		return
	}
	ok := true
	for n := 1 + p.IntN(3); n > 0 && ok; n-- {
		ok = f.write(p.newLine()) && (!p.happens(syncsMidway, 2) || f.fsync())
	}
	f.close()
}

// count opens the counter before it has the lock. It writes through the same descriptor, or through a second one.
func (p *program) count() {
	flags := []int{unix.O_RDONLY, unix.O_RDWR}[p.IntN(2)]
	f := p.open(counterName, flags)
	if f == nil {
		return
	}
	for n := 1 + p.IntN(2); n > 0 && f.lock(counterName); n-- {
		update, ok := f.update()
		if unlocked := f.unlock(); !ok || !unlocked {
			break
		}
		p.updates = append(p.updates, update)
	}
	f.close()
}

// update adds a line to the counter, which is locked.
func (f *openFile) update() (update []byte, ok bool) {
	f.seek(0)
	old, ok := f.read(0)
	if !ok {
		return nil, false
	}
	f.checkUpdates(old)
	update = fmt.Appendf(nil, "update %d\n", f.calls)
	content := append(bytes.TrimRight(old, "."), update...)
	if f.happens(largeUpdates, 6) {
		content = append(content, bytes.Repeat([]byte("."), 4<<20)...)
	}
	f.isUpdating = true
	defer func() { f.isUpdating = false }()
	w := f
	if f.flags == unix.O_RDONLY {
		if w = f.open(counterName, unix.O_WRONLY|unix.O_TRUNC); w == nil {
			return nil, false
		}
	} else if !f.seek(0) || !f.truncate(0) {
		return nil, false
	}
	ok = w.write(content) && (!f.events[syncsAtEnd] || w.fsync())
	if w != f {
		ok = w.close() && ok
	}
	return update, ok
}

func (p *program) changeName() {
	switch from, to := p.document(), p.document(); p.IntN(3) {
	case 0:
		p.changeNames("rename", from, to)
	case 1:
		p.link(from, to)
	default:
		p.changeNames("unlink", from, "")
	}
}

// link mostly gives a file a new name.
func (p *program) link(from, to string) {
	if p.IntN(4) > 0 {
		to = fmt.Sprint("link", p.calls)
	}
	p.changeNames("link", from, to)
}

func (p *program) rotateLog() {
	p.changeNames("rename", logName, fmt.Sprint(logName, p.calls, p.number))
}

func (p *program) changeNames(call, from, to string) {
	p.pause()
	mayBeAbsent, mayBeTaken := p.mayBeAbsent(from), to != "" && p.mayExist(to)
	p.noteNameChange(call, from, to)
	result := p.call(systemCall{Name: call, Path: p.path(p.mount, from), To: p.path(p.mount, to)}, from+" "+to)
	switch {
	case result.Errno == 0:
	case result.Errno == unix.ENOENT && mayBeAbsent, result.Errno == unix.EEXIST && call == "link" && mayBeTaken:
	case result.Errno == unix.EBUSY && p.lockHolders[documents[0]] != nil: // locks.md#removed-and-renamed-files
	case result.Errno == unix.EROFS && call == "link" && slices.ContainsFunc(p.files, (*openFile).mayBeSecondWriter):
	default:
		p.fail("the call may not fail so")
	}
}

func (p *program) moveFolder() {
	p.pause()
	from := p.path(p.mount, "")
	p.parent = (p.parent + 1 + p.IntN(2)) % 3
	p.hasMoved = true
	to := p.path(p.mount, "")
	about := "the folder to " + filepath.Base(filepath.Dir(to))
	if p.call(systemCall{Name: "rename", Path: from, To: to}, about).Errno != 0 {
		p.fail("the call may not fail")
	}
}

// newLine returns a line that no other write has. Most are short, and some exceed the memory of a file.
func (r *programRun) newLine() []byte {
	r.lines++
	size := r.IntN(1 + sharedBytes>>r.IntN(18))
	return fmt.Appendf(nil, "line %d %s\n", r.lines, strings.Repeat(".", size))
}

// open returns nil if the call has failed.
func (p *program) open(name string, flags int) *openFile {
	p.pause()
	f := &openFile{program: p, name: name, flags: flags, foundEmpty: p.isEmpty(name)}
	mayBeAbsent := flags&unix.O_CREAT == 0 && p.mayBeAbsent(name)
	result := p.call(systemCall{Name: "open", Path: p.path(p.mount, name), Number: flags}, name+" "+flagNames(flags))
	if result.Errno == unix.ENOENT && mayBeAbsent || !f.succeeded("open", result) {
		return nil
	}
	f.fd, f.ino = result.FD, result.Ino
	f.noteOpen()
	return f
}

// use makes a call with the descriptor, and reports whether it has succeeded.
func (f *openFile) use(c systemCall, about string) ([]byte, bool) {
	f.pause()
	c.FD = f.fd
	result := f.call(c, strings.TrimSpace(f.name+" "+about))
	return result.Data, f.succeeded(c.Name, result)
}

func (f *openFile) read(n int) ([]byte, bool) { return f.use(systemCall{Name: "read", Number: n}, "") }

func (f *openFile) seek(off int) bool {
	_, ok := f.use(systemCall{Name: "seek", Number: off}, fmt.Sprint(off))
	return ok
}

func (f *openFile) write(data []byte) bool {
	_, ok := f.use(systemCall{Name: "write", Data: data}, abridge(data))
	f.noteWrite(data, ok)
	return ok
}

func (f *openFile) truncate(size int) bool {
	_, ok := f.use(systemCall{Name: "truncate", Number: size}, fmt.Sprint(size))
	if ok {
		f.noteTruncation(size)
	}
	return ok
}

func (f *openFile) fsync() bool {
	_, ok := f.use(systemCall{Name: "fsync"}, "")
	if ok {
		f.hasSynced = true
		f.noteSync()
		f.acknowledge()
	}
	return ok
}

// lock waits until no other program has a lock of that key.
func (f *openFile) lock(key string) bool {
	for f.lockHolders[key] != nil {
		f.pause()
	}
	f.lockHolders[key], f.hasLocked = f, true
	_, ok := f.use(systemCall{Name: "lock"}, "")
	f.lockedBesideReader = slices.ContainsFunc(f.files, func(x *openFile) bool { return f.sharesInode(x) && !x.writes() })
	return ok
}

func (f *openFile) unlock() bool {
	_, ok := f.use(systemCall{Name: "unlock"}, "")
	f.noteUnlock()
	return ok
}

func (f *openFile) close() bool {
	_, ok := f.use(systemCall{Name: "close"}, "")
	f.noteUnlock()
	f.files = slices.DeleteFunc(f.files, func(x *openFile) bool { return x == f })
	if ok {
		f.acknowledge()
	}
	return ok
}
