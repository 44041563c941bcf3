package mounts

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/mount/vfs"
	"eggsfs/internal/mount/writeback"
	"eggsfs/wire"
)

const (
	outageOneIn    = 12 // of the calls that change the cluster
	maxDescriptors = 5  // of one mount
	subdirName     = "sub"
)

// names are few, so that mounts often meet at one.
var names = []string{"a", "b", "c"}

type openMode struct {
	name  string // as for fopen(3)
	flags uint32
}

var openModes = []openMode{
	{"r", unix.O_RDONLY},
	{"r+", unix.O_RDWR},
	{"w+", unix.O_RDWR | unix.O_CREAT | unix.O_TRUNC},
	{"w+x", unix.O_RDWR | unix.O_CREAT | unix.O_EXCL},
	{"a+", unix.O_RDWR | unix.O_CREAT | unix.O_APPEND},
	{"a+", unix.O_RDWR | unix.O_CREAT | unix.O_APPEND},
	{"w+a", unix.O_RDWR | unix.O_CREAT | unix.O_TRUNC | unix.O_APPEND},
	{"wx", createNew}, // other mounts do not see a write-only file before its publish
	appendMode,
}

var (
	copyMode   = openMode{"w", createOver}
	appendMode = openMode{"a", unix.O_WRONLY | unix.O_CREAT | unix.O_APPEND}
)

// operations are repeated by weight. Each makes its calls on a mount, and compares the results with the model.
var operations = slices.Concat(
	weigh(14, (*world).openSome), weigh(6, (*world).openAgain), weigh(8, (*world).put),
	weigh(2, (*world).stat), weigh(3, (*world).list),
	weigh(6, (*world).linkSome), weigh(8, (*world).renameSome), weigh(4, (*world).unlinkSome), weigh(2, (*world).toggleDir),
	weigh(20, onDescriptor((*world).writeSome)), weigh(8, onDescriptor((*world).read)),
	weigh(5, onDescriptor((*world).fsync)), weigh(3, onDescriptor((*world).dup)),
	weigh(14, onDescriptor((*world).close)), weigh(3, onDescriptor((*world).killProcess)),
	weigh(2, (*world).idle), weigh(1, (*world).sync), weigh(2, (*world).stall), weigh(1, (*world).killMount),
	weigh(2, (*world).snapshotAndCheck), weigh(2, (*world).evict),
)

// lateOperations are those of the last lateSteps. The steps before them lack the additional ones, so that the seeds
// that have found a fault keep their course.
var lateOperations = slices.Concat(operations, weigh(10, (*world).putElsewhere), weigh(8, (*world).copyTwice))

type operation func(*world, *mount)

func weigh(n int, op operation) []operation { return slices.Repeat([]operation{op}, n) }

func onDescriptor(op func(*world, *mount, *descriptor)) operation {
	return func(w *world, m *mount) {
		if len(m.descriptors) > 0 {
			op(w, m, pick(w, m.descriptors))
		}
	}
}

func pick[T any](w *world, list []T) T { return list[w.rng.IntN(len(list))] }

func (w *world) chance(oneIn int) bool { return w.rng.IntN(oneIn) == 0 }

// generate runs bursts of operations by one mount, since write-behind needs a directory that no other mount is using.
func (w *world) generate() {
	for i := 0; i < steps+lateSteps; {
		at := w.rng.IntN(len(w.mounts))
		if w.chance(8) {
			w.top = pick(w, []string{writeOnceDir, changeableDir})
		}
		for range 1 + w.rng.IntN(8) {
			if m := w.mounts[at]; m.stalled {
				w.resume(m)
			} else if i < steps {
				pick(w, operations)(w, m)
			} else {
				pick(w, lateOperations)(w, m)
			}
			w.closeRefused()
			w.recordRequests()
			i++
		}
	}
	for _, m := range w.mounts {
		for w.partition(m, false); len(m.descriptors) > 0; {
			w.close(m, m.descriptors[0])
		}
		w.require(m.fs.Stats().Files == 0, "%s has state for %d files, but none is open", m.host, m.fs.Stats().Files)
	}
	w.checkTree()
	w.checkSnapshots(w.mounts[0])
	w.checkKept()
	w.recordVersions()
	w.checkCachedPage()
}

// checkCachedPage changes a file that another mount has cached, and keeps its size. Only the mount can then make the
// kernel drop the page. Random writes nearly always change the size, which the kernel notices itself.
func (w *world) checkCachedPage() {
	reader, writer, p := w.mounts[0], w.mounts[1], path.Join(changeableDir, "cached")
	open := func(m *mount, flags uint32) *descriptor {
		d, err := m.open(w.newPID(), w.resolveDir(m, changeableDir), p, flags)
		w.expect(err, nil)
		return d
	}
	for _, data := range []string{"old", "new"} {
		d := open(writer, unix.O_WRONLY|unix.O_CREAT)
		w.expect(writer.write(d, 0, data), nil)
		w.expect(w.closeOnly(writer, d), nil)
		d = open(reader, unix.O_RDONLY)
		got, _, err := reader.read(d)
		w.expect(err, nil)
		w.require(got == data, "read %q after a change in place, want %q", got, data)
		w.expect(w.closeOnly(reader, d), nil)
	}
}

// closeRefused closes the changeable files that have lost an exclusive name. The guides promise the error, that the
// winner stays and that the content is kept. They do not say whether the file can still be used.
func (w *world) closeRefused() {
	for _, m := range w.mounts {
		for _, d := range slices.Clone(m.descriptors) {
			if d.open.failed && d.open.changeable {
				w.close(m, d)
			}
		}
	}
}

// someDir returns an existing directory. Most are in the tree that the mounts are working in.
func (w *world) someDir() string {
	dir := w.top
	if w.chance(16) {
		dir = pick(w, []string{writeOnceDir, changeableDir})
	}
	if sub := path.Join(dir, subdirName); w.dirs[sub] && w.chance(4) {
		return sub
	}
	return dir
}

func (w *world) resolveDir(m *mount, dir string) eggs.InodeID {
	e, err := m.lookup(0, dir)
	w.expect(err, nil)
	w.dirIDs[e.ID] = true
	return e.ID
}

// target is a name, and what it leads to in the model.
type target struct {
	path      string
	dir, node eggs.InodeID
	draft     *draft
	file      *file
}

func (t target) exists() bool { return t.draft != nil || t.file != nil }

func (w *world) newPID() uint32 { return uint32(10 * w.next()) }

func (w *world) someName(m *mount) target {
	return w.resolve(m, path.Join(w.someDir(), pick(w, names)))
}

// resolve looks a name up, which precedes every call that takes a path.
func (w *world) resolve(m *mount, p string) target {
	t := target{path: p, dir: w.resolveDir(m, path.Dir(p))}
	w.logf(m, "  stat %s", p)
	e, err := m.lookup(w.newPID(), p)
	if t.draft, t.file = w.lookup(m, t.path); !t.exists() {
		w.expect(err, eggs.NotExist)
		return t
	}
	w.expect(err, nil)
	if t.node = e.ID; e.Anchor != 0 {
		w.dirIDs[e.Anchor] = true
	}
	if n := len(w.namesOf(w.homeOf(p))); t.file != nil {
		w.require(int(max(e.Links, 1)) == n, "st_nlink is %d, want %d", e.Links, n)
	}
	var data string
	if t.draft != nil {
		data = t.draft.data
	} else {
		data = t.file.data
	}
	w.require(e.Size == int64(len(data)), "the size is %d, want that of %q", e.Size, data)
	if t.file != nil && !t.file.renumbered {
		w.require(t.file.ino == 0 || t.file.ino == e.ID, "the inode number has changed from %v to %v", t.file.ino, e.ID)
		t.file.ino = e.ID
	}
	return t
}

func (w *world) stat(m *mount) { w.someName(m) }

func (w *world) list(m *mount) {
	dir := w.someDir()
	w.logf(m, "readdir %s", dir)
	got, err := m.readDir(w.resolveDir(m, dir))
	w.expect(err, nil)
	want := w.readDir(m, dir)
	w.require(slices.Equal(got, want), "the names are %q, want %q", got, want)
}

func (w *world) openSome(m *mount) { w.openAs(m, w.someName(m), pick(w, openModes)) }

// openAgain writes to a file that some mount has open.
func (w *world) openAgain(m *mount) {
	if len(w.drafts) > 0 {
		if names := w.namesOf(pick(w, w.drafts).path); len(names) > 0 && names[0] != "" {
			w.writeSome(m, w.openAs(m, w.resolve(m, pick(w, names)), pick(w, openModes)))
		}
	}
}

// put writes a file and closes it at once.
func (w *world) put(m *mount) {
	if d := w.openAs(m, w.someName(m), pick(w, openModes[2:])); d != nil {
		w.writeSome(m, d)
		w.close(m, d)
	}
}

// openAs opens a file in a new process.
func (w *world) openAs(m *mount, t target, mode openMode) *descriptor {
	flags := mode.flags
	// A published write-once file that is written in place keeps its inode. The guides don't say what other descriptors
	// of that inode see or may do.
	inPlace := t.draft == nil && t.file != nil && (t.file.data == "" || mayWrite(flags) && flags&unix.O_TRUNC == 0)
	if len(m.descriptors) >= maxDescriptors || w.isSecondWriter(m, t, flags) || w.hasBecomeWriteOnce(m, t.path) ||
		inPlace && w.anyDraft(func(d *draft) bool { return d.mount == m && d.base == t.file }) {
		return nil
	}
	pid := w.newPID()
	w.logf(m, "open %s %q in process %d", t.path, mode.name, pid)
	var d *descriptor
	var err error
	if open := func() { d, err = m.open(pid, t.dir, t.path, flags) }; !mayWrite(flags) && t.file != nil {
		w.recallLines(m, t, open)
	} else {
		open()
	}
	o, want := w.open(m, t.path, flags)
	if w.expect(err, want); d != nil {
		d.open = o
	}
	return d
}

func (w *world) writeSome(m *mount, d *descriptor) {
	if d == nil || !mayWrite(d.flags) || d.parent != 0 || d.open.failed {
		return
	}
	data, off := fmt.Sprintf("<%d>", w.next()), w.rng.IntN(len(d.open.data)+2)
	appends := d.flags&unix.O_APPEND != 0
	w.logf(m, "write %d: %q at %d, O_APPEND %t", d.pid, data, off, appends)
	err := m.write(d, off, data)
	if o := d.open; err != nil && (o.changeable || o.synced && !o.finished) && o.base != nil && !w.locate(o.draft) {
		w.expect(err, w.orphanError(o.draft))
	} else {
		w.expect(err, o.write(off, data, appends))
	}
}

func (w *world) read(m *mount, d *descriptor) {
	if d.open.failed || d.flags&unix.O_ACCMODE == unix.O_WRONLY {
		return
	}
	w.logf(m, "read %d", d.pid)
	got, size, err := m.read(d)
	w.expect(err, nil)
	w.refresh(d.open.draft)
	if o := d.open; !o.changeable && !o.dirty && o.base != nil && got != o.data && slices.Contains(o.base.synced, got) {
		o.data = got // a reader may follow a write-once file that its writer goes on syncing
	}
	w.require(got == d.open.data && size == int64(len(got)), "read %q of %d bytes, want %q", got, size, d.open.data)
}

// fsync publishes a file, unless that is write-once and the caller only reads it. After an outage it is repeated, and must not append anything twice.
//
// Write-once files and streams meet no outage here, because that fails their writer for good.
func (w *world) fsync(m *mount, d *descriptor) {
	if d.open.failed {
		return
	}
	if d.open.changeable && !d.open.exclusive && w.chance(outageOneIn/2) && !m.streams {
		w.syncAll()
		w.logf(m, "fsync %d", d.pid)
		if err := w.duringOutage(m, d.handle.Fsync); !isOutage(err) {
			w.expect(err, w.publish(d.open.draft))
		} else if d.flags&unix.O_APPEND != 0 {
			w.writeSome(m, d)
		}
	}
	w.logf(m, "fsync %d", d.pid)
	var want error
	if o := d.open; o.changeable {
		want = w.publish(o.draft)
	} else if o.dirty && mayWrite(d.flags) {
		wasPublished := o.base != nil // so the version has another id than its node, and is changeable at once
		want = w.publish(o.draft)
		o.synced, o.torn = !o.dirty && !o.failed, false
		if o.synced {
			o.changeable, o.base.renumbered = wasPublished, true
		}
	}
	err := d.handle.Fsync()
	if w.expect(err, want); err == nil {
		w.noteDurable(m, d.open.draft)
		w.refresh(d.open.draft)
	}
}

// dup duplicates a descriptor, or passes it to a child that never writes.
func (w *world) dup(m *mount, d *descriptor) {
	if d.parent != 0 || len(m.descriptors) >= maxDescriptors {
		return
	}
	dup := *d
	if w.chance(2) {
		dup.pid, dup.parent = d.pid+1, d.pid
	}
	w.logf(m, "dup %d into %d", d.pid, dup.pid)
	m.descriptors = append(m.descriptors, &dup)
}

func (w *world) close(m *mount, d *descriptor) {
	w.logf(m, "close %d", d.pid)
	m.remove(func(x *descriptor) bool { return x == d })
	w.flush(m, d)
}

func (w *world) killProcess(m *mount, d *descriptor) {
	w.logf(m, "kill %d", d.pid)
	m.killed = d.pid
	m.remove(func(x *descriptor) bool { return x.pid == d.pid })
	w.flush(m, d)
}

// flush sends FLUSH for a descriptor that was closed, and RELEASE if it was the last one of its open file description.
func (w *world) flush(m *mount, d *descriptor) {
	o, flush := d.open, func() error { return d.handle.Flush(vfs.Caller{PID: d.pid}, uint64(d.pid)) }
	publish := func() error { return w.publish(o.draft) }
	last := !slices.ContainsFunc(m.descriptors, func(x *descriptor) bool { return x.open == o })
	reserved := o.reserves || w.leasesName(o.draft)
	switch publishes := d.parent == 0 && m.Gone(d.pid) && o.close(d.flags, d.pid == m.killed); {
	case o.failed:
		_ = flush() // it may repeat the error
	case publishes && o.changeable:
		w.expect(flush(), publish())
	case publishes:
		// No outage where it may leave other open files unaware that the name is taken.
		if w.change(m, len(w.draftsAt(m, o.path)) < 2, flush, publish) {
			o.fail()
		}
	default:
		w.mayPublish(d, flush)
	}
	if last {
		w.mayPublish(d, func() error { d.handle.Release(); return nil })
		w.release(o.draft, d.flags)
	}
	if reserved || o.reserves {
		time.Sleep(settleTime) // the name is released in the background
	}
}

// mayPublish makes a call after which the guide lets a changeable file be published, but does not demand it.
func (w *world) mayPublish(d *descriptor, call func() error) {
	var err error
	if o := d.open; !o.changeable || !o.dirty || !mayWrite(d.flags) {
		w.expect(call(), nil)
	} else if w.changesTree(func() { err = call() }) || err != nil {
		w.expect(err, w.publish(o.draft))
	}
}

func (w *world) renameSome(m *mount) {
	from, to, flags := w.someName(m), w.someName(m), uint32(0)
	if !to.exists() && w.chance(3) {
		flags = unix.RENAME_NOREPLACE
	}
	// The kernel does nothing if both are names of one file.
	if !from.exists() || from.node == to.node || w.avoidRename(m, from, to) {
		return
	}
	if from.dir != to.dir && w.syncBeforeMove(m, from) {
		return
	}
	w.showAnnounced()
	w.logf(m, "rename %s %s, flags %d", from.path, to.path, flags)
	// An outage may leave such a rename half done.
	publishes := from.draft.isNewLog() || from.draft != nil && from.draft.announced
	// After an outage, a link's file gets its new policy from the next usage report. This cluster makes none.
	movesPolicy := w.homeOf(from.path) != from.path && isChangeable(from.path) != isChangeable(to.path)
	failed := w.change(m, !publishes && !movesPolicy, func() error {
		by := vfs.Caller{PID: w.newPID()}
		return m.fs.Rename(m.fs.Context(), by, from.dir, path.Base(from.path), to.dir, path.Base(to.path), flags)
	}, func() error { return w.rename(m, from.path, to.path, flags != 0) })
	if failed {
		w.settle(m, from.path, to.path)
	}
}

// settle lets a mount find out whether a change of names with an unknown outcome was applied. It goes by what the names
// lead to, so it could not tell that from another mount's change within the next minute.
func (w *world) settle(m *mount, paths ...string) {
	for _, wait := range []time.Duration{0, time.Minute + settleTime} {
		time.Sleep(wait)
		for _, p := range paths {
			w.resolve(m, p)
		}
	}
}

// avoidRename reports whether the guides leave the result of a rename open.
func (w *world) avoidRename(m *mount, from, to target) bool {
	if d := from.draft; d.isNewLog() && d.writers != d.mutators { // a child may or may not count as a writer
		return true
	}
	if w.hasStalledWriter(from) || w.hasStalledWriter(to) {
		return true
	}
	if w.changesOpenPolicy(from.path, to.path) || w.changesOpenPolicy(to.path, "") {
		return true
	}
	return w.anyDraft(func(d *draft) bool {
		if w.homeOf(from.path) != from.path && d.mount != m && d.changeable && d.isNew() && d.path == to.path {
			return true // see avoidLink
		}
		open := d == from.draft || from.file != nil && (d.origin() == from.file || d.path == from.path)
		changesPolicy := isChangeable(from.path) != isChangeable(to.path)
		// A mount would have two inodes for the file, which don't share their writes.
		splits := d.mount != m && d.changeable && w.anyDraft(func(x *draft) bool {
			return x.mount == d.mount && x.isNew() && x.path == to.path
		})
		return open && (changesPolicy || splits)
	})
}

func (w *world) unlinkSome(m *mount) { w.unlinkName(m, w.someName(m)) }

func (w *world) unlinkName(m *mount, t target) {
	if t.exists() && !w.changesOpenPolicy(t.path, "") {
		w.logf(m, "unlink %s", t.path)
		failed := w.change(m, true,
			func() error { return m.fs.Unlink(vfs.Caller{PID: w.newPID()}, t.dir, path.Base(t.path)) },
			func() error { return w.unlink(m, t.path) })
		if failed {
			w.settle(m, t.path)
		}
	}
}

// toggleDir makes or removes a subdirectory.
func (w *world) toggleDir(m *mount) {
	p, top := path.Join(w.top, subdirName), w.resolveDir(m, w.top)
	if !w.dirs[p] {
		w.logf(m, "mkdir %s", p)
		w.change(m, true, func() error {
			_, err := m.fs.Mkdir(vfs.Caller{}, top, subdirName, 0o755)
			return err
		}, func() error { return w.mkdir(p) })
		return
	}
	// A file that was published, and then removed by another mount, may or may not keep the directory while it is open.
	// A stalled mount makes the call wait for its eviction.
	// So may one that was opened there before it got hard links.
	unclear := func(d *draft) bool {
		return isHome(d.path) || path.Dir(d.path) == p && (d.base != nil || d.mount.stalled)
	}
	if len(w.readDir(m, p)) > 0 || !w.anyDraft(unclear) {
		w.logf(m, "rmdir %s", p)
		w.change(m, true, func() error { return m.fs.Rmdir(m.fs.Context(), vfs.Caller{}, top, subdirName) },
			func() error { return w.rmdir(m, p) })
	}
}

// idle lets leases expire and the kernel evict inodes. The mount then refreshes open files and writes changes back.
func (w *world) idle(m *mount) {
	w.logf(m, "idle")
	time.Sleep(writeback.MaxAge)
	m.forget()
	m.fs.Poll()
	for _, d := range w.drafts {
		if d.mount == m && d.changeable {
			w.refresh(d)
			_ = w.publish(d) // no program sees the error
		}
	}
	time.Sleep(settleTime)
}

// sync is an fsync(2) of a directory.
func (w *world) sync(m *mount) {
	w.logf(m, "sync")
	w.expect(m.fs.Sync(), nil)
	w.noteDurable(m, nil)
}

// noteDurable follows an fsync(2) of a draft, which may be nil. The link of another announced file may still be postponed.
func (w *world) noteDurable(m *mount, synced *draft) {
	clear(w.earlier[m])
	for _, d := range w.drafts {
		if d.mount == m && d != synced && d.announced && m.writeBehind && !isHome(d.path) && d.path != "" {
			w.earlier[m][d.path] = []*file{nil}
		}
	}
}

func (w *world) syncAll() {
	for _, m := range w.mounts {
		if len(w.earlier[m]) > 0 {
			w.sync(m)
		}
	}
}

// stall disconnects a mount that holds leases, while the others go on. Write-behind that is pending at that moment must
// survive. It is committed first, since conflicting changes by others may discard it.
//
// It has no delegation and no reserved name, whose fate depends on how long it is silent. TestSharing covers those.
func (w *world) stall(m *mount) {
	if w.anyDraft(func(d *draft) bool { return d.mount == m && d.reserves }) {
		return
	}
	if len(w.earlier[m]) > 0 {
		w.logf(m, "a short partition")
		w.partition(m, true)
		time.Sleep(settleTime)
		w.durable(m)
		w.partition(m, false)
		w.sync(m)
	}
	time.Sleep(settleTime)
	w.stat(m)
	w.logf(m, "stall")
	w.partition(m, true)
	m.stalled = true
}

// resume reconnects a stalled mount. Before that, it answers correctly or not at all.
func (w *world) resume(m *mount) {
	p := path.Join(writeOnceDir, pick(w, names))
	w.logf(m, "stat %s, and resume", p)
	if _, err := m.lookup(w.newPID(), p); !isOutage(err) {
		d, f := w.lookup(m, p)
		w.require((err == nil) == (d != nil || f != nil), "a stale answer: %v", err)
	}
	w.partition(m, false)
	m.stalled = false
}

// killMount replaces a mount with a new one. Its open files, registrations and pending write-behind are lost.
func (w *world) killMount(m *mount) {
	w.showAnnounced()
	w.logf(m, "kill the mount")
	w.stop(m)
	time.Sleep(wire.RegistrationOverdue + settleTime)
	w.drafts = slices.DeleteFunc(w.drafts, func(d *draft) bool { return d.mount == m })
	for p, earlier := range w.earlier[m] {
		for _, f := range append(earlier, w.files[p]) {
			if f != nil {
				delete(w.kept, f.data)
			}
		}
	}
	maps.Copy(w.files, w.durable(m))
	maps.DeleteFunc(w.files, func(_ string, f *file) bool { return f == nil })
	w.deleteUnnamed()
	w.mounts[slices.Index(w.mounts, m)] = w.start()
	w.checkTree()
}
