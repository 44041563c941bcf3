package load

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

const (
	// maxKeys is how many keys a meter tells apart in one interval, at about 250 bytes each.
	maxKeys = 256
	// maxNamedRows is how many rows of a report have an actor. With them it stays below maxReportBytes.
	maxNamedRows = 16
)

// Meter counts the load of one client. It is safe for concurrent use.
type Meter struct {
	Refusals Refusals // Report takes them

	origin time.Time // of all times in the meter

	mu       sync.Mutex
	counters map[Key]*counter
	overflow *counter      // of the keys beyond maxKeys; nil: there are none
	since    time.Duration // when the interval began
	sequence uint64        // of the last report
	wasBusy  bool          // the last report had rows
}

// counter is a row of the current interval.
type counter struct {
	row
	active int           // operations in progress
	starts time.Duration // the sum of their starts, of which none counts as earlier than the interval's
}

// NewMeter returns a meter whose first interval begins now.
func NewMeter() *Meter { return &Meter{origin: time.Now(), counters: map[Key]*counter{}} }

// counterOf returns where a key counts. mu is held.
func (m *Meter) counterOf(k Key) *counter {
	if c := m.counters[k]; c != nil {
		return c
	}
	switch {
	case len(m.counters) < maxKeys:
		c := &counter{Key: k}
		m.counters[k] = c
		return c
	case m.overflow == nil:
		m.overflow = &counter{Volume: k.Volume}
	case m.overflow.Volume != k.Volume:
		m.overflow.Volume = 0
	}
	return m.overflow
}

// Op is an operation in progress. Before End, its owner may set Bytes, and a Volume that it has learned meanwhile.
type Op struct {
	Key
	Bytes

	meter   *Meter
	counter *counter
	beganIn eggs.InodeID // the first value of Volume
	start   time.Duration
}

// Begin starts an operation, which must End once.
func (m *Meter) Begin(k Key, now time.Time) Op {
	start := now.Sub(m.origin)
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.counterOf(k)
	c.active++
	c.starts += max(start, m.since)
	return Op{Key: k, meter: m, counter: c, beganIn: k.Volume, start: start}
}

// End counts the operation.
func (o *Op) End() {
	m, c := o.meter, o.counter
	now := time.Since(m.origin)
	m.mu.Lock()
	defer m.mu.Unlock()
	start := max(o.start, m.since)
	c.active--
	c.starts -= start
	if o.Volume != o.beganIn {
		c = m.counterOf(o.Key)
	}
	c.ops++
	c.busy += max(now-start, 0)
	c.add(o.Bytes)
}

// Add counts bytes without an operation.
func (m *Meter) Add(k Key, b Bytes) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.counterOf(k).add(b)
}

// Report ends the interval, and returns its heaviest rows and the sum of the others. The first idle interval has a
// report without rows, which withdraws the previous one. For further ones Report returns nil.
func (m *Meter) Report() *wire.LoadReport {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Since(m.origin)
	interval := now - m.since
	rows, refused := m.takeRows(now), m.Refusals.list(true)
	if len(rows)+len(refused) == 0 && !m.wasBusy {
		return nil
	}
	m.wasBusy = len(rows) > 0
	m.sequence++
	return &wire.LoadReport{
		IntervalNs: int64(interval), Sequence: m.sequence, Rows: rowsToWire(rows...), Refused: refused,
	}
}

// takeRows returns the rows of a report, and begins the next interval. mu is held.
func (m *Meter) takeRows(now time.Duration) (rows []row) {
	m.since = now
	for k, c := range m.counters {
		rows = c.moveTo(rows, now)
		if c.active == 0 {
			delete(m.counters, k)
		}
	}
	slices.SortFunc(rows, func(a, b row) int {
		return cmp.Or(cmp.Compare(b.weight(), a.weight()), cmp.Compare(b.busy, a.busy))
	})
	named := min(len(rows), maxNamedRows)
	if c := m.overflow; c != nil {
		rows = c.moveTo(rows, now)
		if c.active == 0 {
			m.overflow = nil
		}
	}
	if len(rows) == named {
		return rows
	}
	return append(rows[:named], sumOf(rows[named:]))
}

// moveTo appends the counter's row unless it is empty, and resets it. Operations in progress count with their time so
// far, so that a job that hangs is visible.
func (c *counter) moveTo(rows []row, now time.Duration) []row {
	r, starts := c.row, time.Duration(c.active)*now
	r.busy += starts - c.starts // right even if both have overflowed
	c.row, c.starts = row{Key: c.Key}, starts
	if r.isEmpty() {
		return rows
	}
	return append(rows, r)
}
