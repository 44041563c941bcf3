package mounts

import (
	"fmt"
	"math"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/vfs"
)

const recordSize = pageSize / 2

// storage is where the records are that locks protect, and how they are written.
type storage int

const (
	inLockedFile storage = iota // in place, at an offset for each record
	overwritten                 // in files beside the lock file, with O_TRUNC
	renamed                     // by renaming a temporary file
	movedIn                     // by renaming one from another directory
)

// lockedRecords has processes read a record and add a token to it, under a lock: one record under flock(2), or two
// under ranges of fcntl(2). Nothing but the lock keeps two of them from writing the same bytes.
type lockedRecords struct {
	*scenario
	linked  bool // the processes give the locked file other names, and use any of them
	set     *linkSet
	file    string
	storage storage
	records []*record
}

type record struct {
	lock    vfs.Lock
	file    string
	holders []holder
	agreed  string // what was read or acknowledged under the lock; it may only grow
}

type holder struct {
	*process
	writes bool
}

// begin starts some rounds with a file that does not exist, so that several mounts create it.
func (w *lockedRecords) begin() {
	if w.file != "" && !w.linked && !w.chance(3) {
		return
	}
	if w.top == changeableDir { // where an open file may be published right after O_TRUNC
		w.storage = oneOf(w.rng, inLockedFile, inLockedFile, inLockedFile, renamed, movedIn)
	} else {
		w.storage = oneOf(w.rng, overwritten, renamed, movedIn)
	}
	w.file = w.newName(w.top, "locked")
	w.records = []*record{{lock: vfs.Lock{End: math.MaxInt64, Flock: true}}}
	if w.chance(2) {
		w.records = []*record{
			{lock: vfs.Lock{End: recordSize - 1}}, {lock: vfs.Lock{Start: recordSize, End: math.MaxInt64}},
		}
	}
	if w.linked && w.storage == inLockedFile {
		w.set = newLinkSet(w.scenario, w.file, "", w.top, otherDirLike(w.top))
	} else if w.linked { // a lock protects the files beside the name by which it is taken
		w.set = newLinkSet(w.scenario, w.file, "", w.top)
	}
	for i, r := range w.records {
		if r.file = w.file; w.storage != inLockedFile {
			r.file = fmt.Sprint(w.file, "-record", i)
		}
	}
}

func (w *lockedRecords) run(p *process) {
	flags := uint32(unix.O_RDWR | unix.O_CREAT)
	if p.chance(5) {
		flags = unix.O_RDONLY | unix.O_CREAT
	} else if w.storage != inLockedFile && p.chance(3) { // as Python's filelock does
		flags |= unix.O_TRUNC
	}
	d := w.open(p, flags)
	if d == nil {
		return
	}
	if p.chance(3) { // the kernel caches a page that the lock makes stale
		_, err := p.read(d)
		p.ok(err)
	}
	for left := p.rng.IntN(3); left >= 0; left-- {
		r := oneOf(p.rng, w.records...)
		l := r.lock
		l.Write = (mayWrite(flags) || l.Flock && w.storage != inLockedFile) && !p.chance(4)
		p.locksIn = append(p.locksIn, path.Dir(w.file))
		w.changeNames(p)
		if p.pause(); !p.ok(p.lock(d, l, !p.chance(4)), unix.EAGAIN) {
			continue
		}
		w.enter(holder{p, l.Write}, r)
		w.changeNames(p)
		data, ok := w.update(p, d, r, l.Write)
		if ok && !p.doomed {
			w.agree(p, r, data)
		}
		r.holders = slices.DeleteFunc(r.holders, func(h holder) bool { return h.process == p })
		if !ok {
			return
		}
		if left > 0 || p.chance(2) {
			if !p.ok(p.unlock(d, l)) {
				return
			}
		} else if p.ok(p.close(d)) && l.Write && w.storage == inLockedFile && !p.writeBehind {
			w.agree(p, r, data)
		}
	}
}

func (w *lockedRecords) open(p *process, flags uint32) (d *descriptor) {
	var err error
	if !w.linked {
		d, err = p.open(w.file, flags)
		if p.ok(err) {
			return d
		}
	} else if w.set.use(p, func(name string) error { d, err = p.open(name, flags&^unix.O_CREAT); return err }) {
		w.set.readOn[p.machine] = w.set.readOn[p.machine] || !mayWrite(flags)
		return d
	}
	return nil
}

// changeNames may link the file or remove a name. A first link fails while another mount has a lock.
func (w *lockedRecords) changeNames(p *process) {
	for i := 0; w.linked && i < 3 && p.chance(2); i++ {
		w.set.change(p, eggs.Busy)
		w.excuseWaits("lock")
	}
}

// enter judges a lock that was granted. An overdue mount may still believe that it has one, since its
// changes are fenced.
func (w *lockedRecords) enter(h holder, r *record) {
	w.excuseWaits("lock")
	w.require(!h.isolated(), oneHolder, "%v got a lock while it was cut off", h)
	for _, x := range r.holders {
		excused := x.machine != h.machine && x.overdue
		w.require(!x.writes && !h.writes || excused, oneHolder, "%v and %v hold %s", x, h, w.file)
	}
	r.holders = append(r.holders, h)
}

// update reads a record, and adds a token if it may. It returns what the record must be after that.
func (w *lockedRecords) update(p *process, d *descriptor, r *record, writes bool) (data string, ok bool) {
	if data, ok = w.load(p, d, r); !ok {
		return "", false
	}
	if !p.overdue {
		w.require(strings.HasPrefix(data, r.agreed), w.broken(), "%v has read %q, not %q", p, data, r.agreed)
	}
	if !p.doomed { // on a mount that is about to be lost, it may be a predecessor's unpublished write
		w.agree(p, r, data)
	}
	if p.work(); !writes {
		return data, true
	}
	token, durable := w.token(), false
	switch temp := w.newName(path.Dir(w.file), "temp"); w.storage {
	case inLockedFile:
		ok = p.ok(p.write(d, int(r.lock.Start)+len(data), token))
		if p.pause(); ok && p.chance(2) {
			ok = p.ok(p.fsync(d))
			durable = ok
		}
	case overwritten:
		ok = p.put(r.file, createOver, data+token)
	case movedIn:
		temp = w.newName(otherDir, "temp")
		fallthrough
	case renamed:
		ok = p.put(temp, createOver, data+token) && p.ok(p.rename(temp, r.file, 0))
	}
	if durable || ok && w.storage != inLockedFile && !p.writeBehind {
		w.agree(p, r, data+token)
	}
	return data + token, ok
}

func (w *lockedRecords) load(p *process, d *descriptor, r *record) (data string, ok bool) {
	if w.storage != inLockedFile {
		var err error
		if d, err = p.open(r.file, unix.O_RDONLY); !p.ok(err, eggs.NotExist) {
			return "", eggs.KindOf(err) == eggs.NotExist
		}
		defer func() { p.ok(p.close(d)) }()
	}
	data, err := p.read(d)
	return w.recordIn(data, r), p.ok(err)
}

func (w *lockedRecords) recordIn(data string, r *record) string {
	if w.storage != inLockedFile {
		return data
	}
	data = data[min(len(data), int(r.lock.Start)):]
	return strings.TrimRight(data[:min(len(data), recordSize)], "\x00")
}

// agree notes a state of a record that nobody may lose. All such states are prefixes of the last one.
func (w *lockedRecords) agree(p *process, r *record, data string) {
	if !strings.HasPrefix(r.agreed, data) {
		w.require(strings.HasPrefix(data, r.agreed), w.broken(), "%v has %q, and others had %q", p, data, r.agreed)
		r.agreed = data
	}
}

// broken names the property that a lost token most likely violates.
func (w *lockedRecords) broken() string {
	if w.fault == cutOff {
		return fenced
	}
	return dataFollows
}

func (w *lockedRecords) check() {
	var file *client.Attr
	if w.linked {
		if file, _ = w.set.verify(); file == nil {
			return
		}
	}
	for _, r := range w.records {
		id := w.find(r.file).Target
		if w.linked && w.storage == inLockedFile {
			id = file.ID
		}
		data := w.recordIn(w.content(id), r)
		w.require(strings.HasPrefix(data, r.agreed), w.broken(), "%s has %q, not %q", r.file, data, r.agreed)
		r.agreed = data
	}
}
