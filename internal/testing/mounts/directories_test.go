package mounts

import (
	"maps"
	"path"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// busyDirectory has some processes write files in a directory, and others remove it whenever it is empty.
type busyDirectory struct {
	*scenario
	dir   string
	files map[string]*newFile // from the return of open(2) until their writer removes them
}

type newFile struct {
	writer  *process
	data    string
	durable bool
}

func (w *busyDirectory) begin() {
	w.dir, w.files = w.newName(w.top, "dir"), map[string]*newFile{}
	if w.chance(2) {
		w.makeDir(w.dir)
	}
}

func (w *busyDirectory) run(p *process) {
	step := oneOf(p.rng, w.write, w.remove)
	for range 1 + p.rng.IntN(3) {
		step(p)
		p.pause()
	}
}

func (w *busyDirectory) write(p *process) {
	if _, err := p.mkdir(w.dir); !p.ok(err, eggs.Exist) && p.overdue {
		return
	}
	name, f := w.newName(w.dir, "file"), &newFile{writer: p, data: w.token()}
	first := oneOf(p.rng, name, name, w.newName(w.top, "temp"))
	d, err := p.open(first, oneOf[uint32](p.rng, createNew, createOver))
	if err == nil && first != name {
		err = p.rename(first, name, 0)
	}
	if !p.ok(err, eggs.NotExist, eggs.Stale) { // the directory is gone again
		return
	}
	w.files[name] = f
	if !p.ok(p.write(d, 0, f.data)) {
		return
	}
	p.work()
	if f.durable = p.closeDurably(d); f.durable && !p.chance(4) {
		p.pause()
		delete(w.files, name)
		p.ok(p.remove(name))
	}
}

// remove removes the directory, or renames an empty one over it.
func (w *busyDirectory) remove(p *process) {
	empty := ""
	if p.chance(4) {
		empty = w.newName(w.top, "empty")
		if _, err := p.mkdir(empty); !p.ok(err) {
			return
		}
	}
	var err error
	before := maps.Clone(w.files)
	if empty != "" {
		err = p.rename(empty, w.dir, 0)
	} else {
		err = p.remove(w.dir)
	}
	if !p.ok(err, eggs.NotExist, eggs.NotEmpty) {
		return
	}
	for name, f := range before {
		w.require(w.files[name] == nil || f.writer.overdue, directoryStays,
			"%v has removed the directory of %s, which %v has written", p, name, f.writer)
	}
}

func (w *busyDirectory) check() {
	for name, f := range w.files {
		data := w.content(w.find(name).Target)
		w.require(!f.durable || data == f.data, directoryStays, "%s has %q, not %q", name, data, f.data)
	}
}

// movedDirectory has one process replace a directory or its parent by a new one. The others have the old one in their
// kernel's cache, and make changes by its path as soon as they are told.
type movedDirectory struct {
	*scenario
	dir     string
	current eggs.InodeID
	lost    []eggs.InodeID // directories that have lost the path
	aside   string         // where the last of them, or its parent, was moved to
	mover   *process
	steps   int // it is odd while the directory is being replaced
	removes bool
}

// oldName is a file that only the first directory has.
const oldName = "old"

func (w *movedDirectory) begin() {
	*w = movedDirectory{scenario: w.scenario, dir: path.Join(w.newName(w.top, "job"), "out"), removes: w.chance(3)}
	w.makeDir(path.Dir(w.dir))
	if w.current = w.makeDir(w.dir); !w.removes {
		w.makeFile(path.Join(w.dir, oldName), "")
	}
}

func (w *movedDirectory) run(p *process) {
	if w.mover == nil && !p.doomed {
		w.mover = p
		for range 1 + p.rng.IntN(3) {
			p.pause()
			w.replace(p)
		}
		return
	}
	for range 1 + p.rng.IntN(3) {
		steps := w.steps
		dir, err := p.stat(w.dir)
		if !p.ok(err, w.expected(steps)...) {
			continue
		}
		for i := 0; i < 18 && (w.steps == steps || w.steps%2 == 1); i++ { // less than the kernel's second
			p.sleep(50 * time.Millisecond)
		}
		switch {
		case p.chance(5):
			w.changeInside(p, dir)
		case w.aside != "" && p.chance(5):
			_, err := p.stat(w.aside)
			p.ok(err, eggs.NotExist, eggs.Stale)
			fallthrough
		default:
			w.change(p)
		}
	}
}

// expected returns how a call by the path may fail that began after so many steps of the mover.
func (w *movedDirectory) expected(steps int) []error {
	if steps%2 == 0 && steps == w.steps {
		return nil
	}
	return []error{eggs.NotExist, eggs.Stale}
}

func (w *movedDirectory) replace(p *process) {
	w.steps++
	defer func() { w.steps++ }()
	var err error
	old := oneOf(p.rng, w.dir, path.Dir(w.dir))
	if w.removes {
		old = w.dir
		err = p.remove(old)
	} else {
		aside := w.newName(oneOf(p.rng, w.top, path.Dir(old)), "aside")
		err = p.rename(old, aside, 0)
		w.aside = aside
	}
	if !p.ok(err, eggs.NotEmpty) || !p.ok(p.sync()) {
		return
	}
	w.lost = append(w.lost, w.current)
	if old != w.dir {
		_, err = p.mkdir(old)
		p.ok(err)
	}
	w.current, err = p.mkdir(w.dir)
	p.ok(err)
}

// change makes one change by the directory's path.
func (w *movedDirectory) change(p *process) {
	steps, lost, name := w.steps, w.lost, w.newName(w.dir, "new")
	var err error
	var also []error
	switch old := path.Join(w.dir, oldName); p.rng.IntN(7) {
	case 0:
		_, err = oneOf(p.rng, p.mkdir, p.symlink, p.mknod)(name)
	case 1:
		err, also = p.remove(old), []error{eggs.NotExist}
	case 2:
		_, err = p.open(old, unix.O_WRONLY|oneOf[uint32](p.rng, 0, unix.O_TRUNC))
		also = []error{eggs.NotExist}
	case 3:
		temp := w.newName(otherDir, "temp")
		if !p.put(temp, createOver, w.token()) {
			return
		}
		steps, lost = w.steps, w.lost
		err = p.rename(temp, name, 0)
	default:
		_, err = p.open(name, oneOf[uint32](p.rng, createNew, createOver))
	}
	if p.ok(err, append(also, w.expected(steps)...)...) {
		w.require(!slices.Contains(lost, p.parent), currentPath, "%v has changed %v, which was %s", p, p.parent, w.dir)
	}
}

// changeInside creates a file in the working directory, which is possible wherever that has been moved.
func (w *movedDirectory) changeInside(p *process, dir eggs.InodeID) {
	p.cwd = dir
	_, err := p.open(w.newName(".", "new"), createOver)
	if w.removes {
		p.ok(err, eggs.NotExist, eggs.Stale)
	} else {
		p.ok(err)
	}
}

func (w *movedDirectory) check() {}
