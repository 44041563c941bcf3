package mounts

import (
	"errors"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// writeStyle is how all processes of a round write to their file.
type writeStyle int

const (
	replacing writeStyle = iota // as cp(1) does, and some remove it
	appending                   // lines of a log
	inParts                     // each at offsets of its own, as the ranks of a job do
)

// rivalWriters has processes write one file without locks.
type rivalWriters struct {
	*scenario
	style   writeStyle
	file    string
	busy    map[*machine]bool
	removed []*machine // these have begun to remove the file
	written []*written
}

type written struct {
	token        string
	offset       int
	acknowledged bool
}

func (w *rivalWriters) begin() {
	*w = rivalWriters{scenario: w.scenario, busy: map[*machine]bool{}}
	if w.file = w.newName(writeOnceDir, "file"); !w.chance(6) {
		w.file, w.style = w.newName(changeableDir, "file"), oneOf(w.rng, replacing, appending, inParts)
	}
	if w.chance(2) {
		w.written = []*written{{token: w.token(), acknowledged: true}}
		w.makeFile(w.file, w.written[0].token)
	}
}

func (w *rivalWriters) run(p *process) {
	// Processes on one mount share the file, as on a local disk, so that one's O_TRUNC drops what another has written.
	if w.style == replacing && w.busy[p.machine] {
		return
	}
	w.busy[p.machine] = true
	for range 1 + p.rng.IntN(3) {
		if w.style == replacing && p.chance(5) {
			w.removed = append(w.removed, p.machine)
			p.ok(p.remove(w.file), eggs.NotExist)
		} else if !w.write(p) {
			return
		}
		p.pause()
	}
}

func (w *rivalWriters) write(p *process) bool {
	flags := []uint32{replacing: unix.O_TRUNC, appending: unix.O_APPEND, inParts: 0}[w.style]
	d, err := p.open(w.file, unix.O_WRONLY|unix.O_CREAT|flags)
	if !p.ok(err) {
		return false
	}
	var mine []*written
	acknowledge := func() {
		for _, x := range mine {
			x.acknowledged = true
		}
	}
	for range 1 + p.rng.IntN(2) {
		x := &written{token: w.token()}
		if x.offset = len(x.token) * len(mine); w.style == inParts {
			x.offset = len(x.token) * len(w.written)
		}
		mine, w.written = append(mine, x), append(w.written, x)
		if !p.ok(p.write(d, x.offset, x.token)) {
			return false
		}
		if p.work(); w.style != replacing && p.chance(3) {
			if !p.ok(p.fsync(d)) {
				return false
			}
			acknowledge()
		}
	}
	err = p.close(d)
	if errors.Is(err, eggs.Stale) && w.mayRefuseClose(p) {
		if !p.doomed {
			acknowledge() // the bytes are kept as an unfinished version
		}
		return false
	}
	if !p.ok(err) || !p.durable() {
		return false
	}
	if w.style == replacing { // write-behind drops a file that its own mount replaces before it is sent
		if !p.ok(p.sync()) {
			return false
		}
	}
	acknowledge()
	return true
}

// mayRefuseClose reports whether another mount may have removed the file while this one had a lock in its directory.
func (w *rivalWriters) mayRefuseClose(p *process) bool {
	removed := slices.ContainsFunc(w.removed, func(m *machine) bool { return m != p.machine })
	return removed && slices.Contains(p.locksIn, changeableDir)
}

func (w *rivalWriters) check() {
	data, past := w.content(w.find(w.file).Target), w.past(w.file)
	for _, x := range w.written {
		kept := strings.Contains(past, x.token)
		switch w.style {
		case appending:
			kept = strings.Contains(data, x.token)
		case inParts:
			kept = strings.HasPrefix(data[min(x.offset, len(data)):], x.token)
		}
		w.require(kept || !x.acknowledged, bytesKept,
			"%s has lost %s: it has %q, and had %q", w.file, x.token, data, past)
		w.require(strings.Count(data, x.token) < 2, bytesKept, "%s has %s twice: %q", w.file, x.token, data)
	}
}

// readers has one process change a file in all ways, and processes on the other mounts read it.
type readers struct {
	*scenario
	file     string
	writer   *machine
	writing  bool
	versions []string // all that the writer's mount may publish
	closed   int      // the index of the last one whose close is durable
}

func (w *readers) begin() {
	*w = readers{
		scenario: w.scenario, file: w.newName(changeableDir, "file"), writer: oneOf(w.rng, w.machines...),
		versions: []string{w.token() + w.token()},
	}
	w.makeFile(w.file, w.versions[0])
}

func (w *readers) run(p *process) {
	if !w.writing {
		w.writing = true
		w.spawn(w.writer, func(p *process) {
			for i := 0; i < 5 && w.change(p); i++ {
			}
		})
	}
	if p.machine == w.writer { // it would share the writer's unpublished changes
		return
	}
	for range 1 + p.rng.IntN(2) {
		w.follow(p)
	}
}

// change appends to the file, overwrites a part or all of it, or replaces it by a rename.
func (w *readers) change(p *process) bool {
	p.pause()
	old, token := w.versions[len(w.versions)-1], w.token()
	name, flags, off := w.file, uint32(unix.O_WRONLY), 0
	switch p.rng.IntN(6) {
	case 0:
		flags, off = flags|unix.O_APPEND, len(old)
	case 1:
		off = len(old)
	case 2:
		off = p.rng.IntN(len(old))
	case 3:
		name, flags, old = w.newName(changeableDir, "temp"), createNew, ""
	default:
		flags, old, token = createOver, "", strings.Repeat(token, 1+p.rng.IntN(3))
		w.versions = append(w.versions, "") // a file that is written from its start is published every few seconds
	}
	w.versions = append(w.versions, overwrite(old, off, token))
	d, err := p.open(name, flags)
	if !p.ok(err) || !p.ok(p.write(d, off, token)) || !p.ok(p.close(d)) {
		return false
	}
	if name != w.file && !p.ok(p.rename(name, w.file, 0)) {
		return false
	}
	if !p.writeBehind || w.fault == noFault { // others wait for write-behind only as long as its lease lasts
		w.closed = len(w.versions) - 1
	}
	return true
}

// follow reads an open file again and again. It starts with a version that is no older than the last close.
func (w *readers) follow(p *process) {
	oldest := w.closed
	d, err := p.open(w.file, unix.O_RDONLY)
	if !p.ok(err) {
		return
	}
	seen := ""
	for range 2 + p.rng.IntN(4) {
		data, err := p.read(d)
		if !p.ok(err) {
			return
		}
		w.require(slices.Contains(w.versions[oldest:], data), oneVersion,
			"%v has read %q, which is none of %q", p, data, w.versions[oldest:])
		w.require(strings.HasPrefix(data, seen), oneVersion, "%v has read %q, and then %q", p, seen, data)
		if seen = data; p.chance(8) {
			p.sleep(6 * time.Second) // for the mount's poll
		}
		p.pause()
	}
	p.ok(p.close(d))
}

func (w *readers) check() {
	data := w.content(w.find(w.file).Target)
	w.require(slices.Contains(w.versions[w.closed:], data), bytesKept,
		"%s has %q, which is none of %q", w.file, data, w.versions[w.closed:])
}
