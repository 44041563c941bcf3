package mounts

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/vfs"
)

// linkSet is the names of one file, which processes add, rename and remove.
type linkSet struct {
	*scenario
	dirs      []string
	deletes   bool              // the last name may be removed, too
	names     []string          // those that exist, and that nobody is removing
	all       []string          // those that may ever have existed
	users     map[string]int    // calls that use a name, and must not find another file under it
	unrelated map[string]string // the contents of the files that have replaced links
	// readOn has the mounts on which a reader may have kept a version. Those show the next under another inode number.
	readOn map[*machine]bool

	links, removals tally
}

// tally counts calls that have begun, and those that are known to have taken effect.
type tally struct{ begun, done int }

func newLinkSet(s *scenario, first, data string, dirs ...string) *linkSet {
	s.makeFile(first, data)
	return &linkSet{
		scenario: s, dirs: dirs, names: []string{first}, all: []string{first},
		users: map[string]int{}, unrelated: map[string]string{}, readOn: map[*machine]bool{},
	}
}

// use makes a call with one of the names, and reports whether it has succeeded. It may fail if the name is removed.
func (l *linkSet) use(p *process, call func(name string) error, expected ...error) bool {
	if len(l.names) == 0 {
		return false
	}
	name := oneOf(p.rng, l.names...)
	l.users[name]++
	err := call(name)
	if l.users[name]--; !slices.Contains(l.names, name) {
		expected = append(expected, eggs.NotExist, eggs.Stale)
	}
	return p.ok(err, expected...)
}

// add links the file to a new name.
func (l *linkSet) add(p *process, expected ...error) {
	to := l.newName(oneOf(p.rng, l.dirs...), "link")
	l.all = append(l.all, to)
	l.links.begun++
	if l.use(p, func(name string) error { return p.link(name, to) }, expected...) {
		l.links.done++
		l.names = append(l.names, to)
	}
}

// change adds a name, or takes one away in any way.
func (l *linkSet) change(p *process, expected ...error) {
	if len(l.names) == 0 || len(l.names) == 1 && (!l.deletes || l.links.done == 0) || p.chance(3) {
		l.add(p, expected...)
		return
	}
	i := p.rng.IntN(len(l.names))
	if p.chance(2) {
		i = 0 // open files have the oldest name
	}
	name, removed := l.names[i], false
	l.names = slices.Delete(l.names, i, i+1)
	if p.chance(5) {
		to := l.newName(oneOf(p.rng, l.dirs...), "renamed")
		if l.all = append(l.all, to); p.ok(p.rename(name, to, 0)) && p.ok(p.sync()) { // others use it at once
			l.names = append(l.names, to)
		}
		return
	}
	if l.removals.begun++; l.users[name] == 0 && p.chance(3) {
		removed = l.replace(p, name)
	} else {
		removed = p.ok(p.remove(name))
	}
	if removed && !p.doomed { // otherwise the count may be left to the collector
		l.removals.done++
	}
}

// replace renames an unrelated file over a name: a closed one, an open one, or one with another link.
func (l *linkSet) replace(p *process, name string) bool {
	temp, data := l.newName(oneOf(p.rng, l.dirs...), "temp"), l.token()
	if p.chance(3) {
		d, err := p.open(temp, createOver)
		return p.ok(err) && p.ok(p.write(d, 0, data)) && p.ok(p.rename(temp, name, 0)) && p.ok(p.close(d))
	}
	if !p.put(temp, createOver, data) {
		return false
	}
	if other := l.newName(oneOf(p.rng, l.dirs...), "unrelated"); p.chance(2) && p.ok(p.link(temp, other)) {
		l.unrelated[other] = data
	}
	if !p.ok(p.rename(temp, name, 0)) {
		return false
	}
	if p.durable() {
		l.unrelated[name] = data
	}
	return true
}

// count checks st_nlink against the calls that have ended before, and those that may have taken effect since.
func (l *linkSet) count(p *process) {
	var a vfs.Attr
	links, removals := l.links.done, l.removals.done
	if l.use(p, func(name string) (err error) { a, err = p.getAttr(name); return err }) {
		n, least, most := int(max(a.Links, 1)), 1+links-l.removals.begun, 1+l.links.begun-removals
		l.require(least <= n && n <= max(most, 1), exactCount, "%v has seen %d links, not %d to %d", p, n, least, most)
	}
}

// verify checks that the cluster and all mounts show one file under all names, and returns it. It returns nil if no
// name is known to be left.
func (l *linkSet) verify() (file *client.Attr, data string) {
	if l.fault.dooms {
		l.observed(dropEndedLinks(l.t.Context(), l.cluster.shards(), l.observer))
	}
	for _, name := range slices.Sorted(maps.Keys(l.unrelated)) {
		data := l.content(l.find(name).Target)
		l.require(data == l.unrelated[name], unrelatedStays, "%s has %q, not %q", name, data, l.unrelated[name])
	}
	if len(l.names) == 0 {
		return nil, ""
	}
	e := l.find(l.names[0])
	if l.require(e.Attr != nil, oneFile, "%s is gone", l.names[0]); e.Attr == nil {
		return nil, ""
	}
	file, data = e.Attr, l.content(e.Attr.ID)
	names := slices.DeleteFunc(slices.Clone(l.all), func(name string) bool {
		a := l.find(name).Attr
		return a == nil || a.ID != file.ID
	})
	l.require(len(names) == int(max(file.Links, 1)), exactCount, "%d links are counted for %q", file.Links, names)
	for _, name := range l.names {
		l.require(slices.Contains(names, name), oneFile, "%s is another file than %q", name, names)
	}
	l.onEachMount(func(p *process) {
		ino := firstOf(file)
		for i, name := range names {
			a, err := p.getAttr(name)
			if !p.ok(err) {
				return
			}
			if i == 0 && l.readOn[p.machine] {
				ino = a.ID
			}
			l.require(a.ID == ino && a.Mode == file.Mode && max(a.Links, 1) == max(file.Links, 1), oneFile,
				"%v sees %s as %+v, not %+v", p, name, a, file)
			if got, ok := p.get(name); ok {
				l.require(got == data, oneFile, "%v has read %q from %s, not %q", p, got, name, data)
			}
		}
	})
	return file, data
}

// linkedFile has processes change a file by any name, while others change its names.
type linkedFile struct {
	*scenario
	set     *linkSet
	appends bool // all do, at once; otherwise one process at a time overwrites or truncates the file

	overwriting bool
	changing    bool // a chmod(2) is running, or a call that it must not overlap
	lines       []*written
	contents    []string // that the file may have: the last durable one, and later ones
	modes       []uint32 // likewise
}

func (w *linkedFile) begin() {
	*w = linkedFile{scenario: w.scenario, appends: w.top == changeableDir && !w.chance(3), modes: []uint32{0o644}}
	first := w.token()
	w.lines, w.contents = []*written{{token: first, acknowledged: true}}, []string{first}
	w.set = newLinkSet(w.scenario, w.newName(w.top, "linked"), first, w.top, w.top, otherDirLike(w.top))
	w.set.deletes = w.chance(6)
}

func (w *linkedFile) run(p *process) {
	steps := []func(*process){w.write, w.write, w.write, w.rename, w.rename, w.rename, w.rename, w.chmod, w.set.count}
	for range 2 + p.rng.IntN(3) {
		oneOf(p.rng, steps...)(p)
		p.pause()
	}
}

// rename changes the names. A link(2) finds another inode at each try if a write-once file is overwritten often.
func (w *linkedFile) rename(p *process) {
	if w.top == writeOnceDir {
		w.set.change(p, eggs.Stale)
	} else {
		w.set.change(p)
	}
}

// alone makes a call that opens or replaces a write-once file. A chmod(2) that overlaps it may go to the old inode.
func (w *linkedFile) alone(p *process, call func() bool) bool {
	if w.top == changeableDir {
		return call()
	}
	for w.changing {
		p.pause()
	}
	w.changing = true
	defer func() { w.changing = false }()
	return call()
}

func (w *linkedFile) chmod(p *process) {
	if w.changing || p.doomed {
		return
	}
	w.changing = true
	mode := 0o600 + uint32(w.next()%0o100)
	w.modes = append(w.modes, mode)
	if w.set.use(p, func(name string) error { return p.chmod(name, mode) }) && p.ok(p.sync()) {
		w.modes = []uint32{mode}
	}
	w.changing = false
}

func (w *linkedFile) write(p *process) {
	if w.appends {
		x := &written{token: w.token()}
		w.lines = append(w.lines, x)
		x.acknowledged = w.put(p, unix.O_APPEND, x.token)
		return
	}
	if w.overwriting {
		return
	}
	w.overwriting = true
	data, ok := w.token(), false
	if w.contents = append(w.contents, "", data); p.chance(5) {
		data, ok = "", w.alone(p, func() bool { return w.set.use(p, p.truncate, eggs.Stale) && p.ok(p.sync()) })
	} else {
		ok = w.put(p, unix.O_TRUNC, data)
	}
	if ok {
		w.contents = []string{data}
	}
	w.overwriting = p.overdue // its publish may arrive at any time
}

// put opens, writes and closes the file, and reports whether the data is durable. It may change names meanwhile.
func (w *linkedFile) put(p *process, flags uint32, data string) bool {
	var d *descriptor
	open := func(name string) (err error) { d, err = p.open(name, unix.O_WRONLY|flags); return err }
	if !w.alone(p, func() bool { return w.set.use(p, open) }) {
		return false
	}
	var expected []error
	if w.set.deletes { // the mount may not know that the file was deleted rather than moved, or may have locks beside it
		expected = append(expected, eggs.Stale)
	}
	p.pause()
	ok := p.ok(p.write(d, 0, data), expected...)
	if p.work(); p.chance(3) {
		w.alone(p, func() bool { w.rename(p); return true })
	}
	return w.alone(p, func() bool { return p.ok(p.close(d), expected...) && p.ok(p.sync()) }) && ok
}

func (w *linkedFile) check() {
	file, data := w.set.verify()
	if file == nil {
		return
	}
	w.require(w.fault.dooms || slices.Contains(w.modes, file.Mode), oneFile, "the mode is %o, not %o", file.Mode, w.modes)
	if !w.appends {
		w.require(slices.Contains(w.contents, data), bytesKept, "%s has %q, not %q", w.set.names, data, w.contents)
		return
	}
	for _, x := range w.lines {
		n := strings.Count(data, x.token)
		w.require(n == 1 || n == 0 && !x.acknowledged, bytesKept, "%s has %s %d times: %q", w.set.names, x.token, n, data)
	}
}

// byLink takes a name as flufl.lock and maildir writers do, with a closed or an open file.
func (w *exclusiveNames) byLink(p *process, name string) *winner {
	temp, data := w.newName(oneOf(p.rng, w.dir, otherDir), "temp"), w.token()
	if p.chance(3) {
		d, err := p.open(temp, createOver)
		if !p.ok(err) {
			return nil
		}
		x := w.decide(p, name, p.link(temp, name))
		if x != nil {
			x.data = data
			x.durable = p.ok(p.write(d, 0, data)) && p.closeDurably(d)
		}
		return x
	}
	if !p.put(temp, createOver, data) {
		return nil
	}
	err := p.link(temp, name)
	x := w.decide(p, name, err)
	if x != nil {
		x.data, x.durable = data, true
	}
	if a, statErr := p.getAttr(temp); p.ok(statErr) && (err == nil || errors.Is(err, eggs.Exist)) {
		w.require((a.Links == 2) == (err == nil), exactCount, "%v: link: %v, and %s has %d links", p, err, temp, a.Links)
	}
	return x
}
