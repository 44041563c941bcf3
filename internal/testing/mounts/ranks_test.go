package mounts

import (
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// ranks has processes read and overwrite the cells of one changeable file without locks, as those of an MPI job do.
// One process at a time writes a cell. In some rounds they all create the file, and in others its names change.
type ranks struct {
	*scenario
	file  string
	set   *linkSet // nil: the file keeps its one name
	cells [6]cell
}

// cell is the place of one token.
type cell struct {
	tokens  []string // in the order of their writes
	settled int      // counts the tokens up to the last one that must not be lost
	writing bool
}

// allows reports whether the cell may have a token after so many were settled.
func (c *cell) allows(token string, settled int) bool {
	return token == "" && settled == 0 || slices.Contains(c.tokens[max(settled-1, 0):], token)
}

func tokenIn(data string, cell int) string {
	return strings.Trim(data[min(cell*tokenSize, len(data)):min((cell+1)*tokenSize, len(data))], "\x00")
}

func (w *ranks) begin() {
	*w = ranks{scenario: w.scenario, file: w.newName(changeableDir, "shared")}
	if w.chance(2) {
		w.set = newLinkSet(w.scenario, w.file, "", changeableDir, otherChangeableDir)
	}
}

func (w *ranks) run(p *process) {
	d, ok := w.open(p)
	for left := 2 + p.rng.IntN(8); ok && left > 0; left-- {
		p.pause()
		switch {
		case w.set != nil && !p.doomed && p.chance(5):
			w.set.change(p, eggs.Busy)
		case p.chance(3):
			ok = w.read(p, d)
		default:
			ok = w.write(p, d, p.rng.IntN(len(w.cells)))
		}
	}
}

func (w *ranks) open(p *process) (d *descriptor, ok bool) {
	if w.set == nil {
		d, err := p.open(w.file, unix.O_RDWR|unix.O_CREAT)
		return d, p.ok(err)
	}
	ok = w.set.use(p, func(name string) (err error) {
		d, err = p.open(name, unix.O_RDWR)
		return err
	})
	return d, ok
}

func (w *ranks) write(p *process, d *descriptor, i int) bool {
	c, token := &w.cells[i], w.token()
	if c.writing {
		return true
	}
	c.writing = true
	defer func() { c.writing = false }()
	c.tokens = append(c.tokens, token)
	syncs := p.chance(4)
	if !p.ok(p.write(d, i*tokenSize, token)) || syncs && !p.ok(p.fsync(d)) {
		return false
	}
	if syncs || !p.doomed {
		c.settled = len(c.tokens)
	}
	return true
}

func (w *ranks) read(p *process, d *descriptor) bool {
	before := w.cells
	data, err := p.read(d)
	if !p.ok(err) {
		return false
	}
	for i, c := range w.cells {
		w.require(p.overdue || c.allows(tokenIn(data, i), before[i].settled), writesInOrder,
			"%v has read %q, but cell %d had got %q", p, data, i, c.tokens[:before[i].settled])
	}
	return true
}

func (w *ranks) check() {
	name := w.file
	if w.set != nil {
		if file, _ := w.set.verify(); file == nil {
			return
		}
		name = w.set.names[0]
	}
	data := ""
	if file := w.find(name).Attr; file != nil {
		data = w.content(file.ID)
	}
	for i, c := range w.cells {
		w.require(c.allows(tokenIn(data, i), c.settled), bytesKept,
			"%s has %q, but cell %d has got %q", name, data, i, c.tokens[:c.settled])
	}
}
