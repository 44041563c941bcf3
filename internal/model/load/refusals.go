package load

import (
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/actor"
	"eggsfs/wire"
)

const (
	// RefusalLife is how long a row outlasts its last refusal, so that a night's job is noticed in the morning.
	RefusalLife = 24 * time.Hour
	// maxRefusalRows keeps a report below maxReportBytes, and a node's status small.
	maxRefusalRows = 24
)

// Refusals counts the changes of write-once files that were refused, by directory and program. When it is full, it
// forgets the row that was counted longest ago. The zero value is empty. It is safe for concurrent use.
type Refusals struct {
	mu   sync.Mutex
	rows []refusalRow // the oldest first
}

type refusalRow struct {
	*wire.RefusedWrites // never modified
	last                time.Time
}

// Count adds one refusal.
func (t *Refusals) Count(dir eggs.InodeID, program string) {
	t.Add(&wire.RefusedWrites{Dir: uint64(dir), Program: program, Count: 1})
}

// Add adds the counts of some rows.
func (t *Refusals) Add(rows ...*wire.RefusedWrites) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire()
	for _, r := range rows {
		program := actor.Actor{Program: r.Program}.Wire().GetProgram()
		sum := &wire.RefusedWrites{Dir: r.Dir, Program: program, Count: r.Count, Path: r.Path}
		same := func(x refusalRow) bool { return x.Dir == r.Dir && x.Program == program }
		if i := slices.IndexFunc(t.rows, same); i >= 0 {
			sum.Count += t.rows[i].Count
			t.rows = slices.Delete(t.rows, i, i+1)
		}
		t.rows = append(t.rows[max(0, len(t.rows)+1-maxRefusalRows):], refusalRow{sum, time.Now()})
	}
}

func (t *Refusals) expire() {
	t.rows = slices.DeleteFunc(t.rows, func(r refusalRow) bool { return time.Since(r.last) >= RefusalLife })
}

// Rows returns the rows, which the caller must not modify.
func (t *Refusals) Rows() []*wire.RefusedWrites { return t.list(false) }

func (t *Refusals) list(take bool) (rows []*wire.RefusedWrites) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire()
	for _, r := range t.rows {
		rows = append(rows, r.RefusedWrites)
	}
	if take {
		t.rows = nil
	}
	return rows
}

// RefusedIn returns the refusals of a report that Store.Put has accepted.
func RefusedIn(body []byte) []*wire.RefusedWrites {
	report := &wire.LoadReport{}
	_ = report.UnmarshalVT(body)
	return report.Refused[:min(len(report.Refused), maxRefusalRows)]
}
