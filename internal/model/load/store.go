package load

import (
	"fmt"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

const (
	// maxReportBytes bounds an encoded report. The largest one of a Meter has 3.6 KiB.
	maxReportBytes = 4 << 10
	// maxStoredBytes is half of a message, since one reply has all reports and all connections.
	maxStoredBytes = wire.MaxBody / 2
	// maxDetailedBytes leaves room for a report of one row from each of wire.DefaultMaxConns connections.
	maxDetailedBytes = maxStoredBytes * 3 / 4
	// keepTime is three intervals of a client, so that a report may be late or lost.
	keepTime = 15 * time.Second
)

// Store keeps the newest report of each connection, which its hello identifies. The zero value is empty. It is safe for
// concurrent use.
type Store struct {
	mu      sync.Mutex
	reports map[*wire.Hello]*storedReport
	bytes   int // of all reports
}

type storedReport struct {
	encoded []byte // a decoded report takes several times as much
	expiry  *time.Timer
}

// Put replaces the report of a connection with an encoded one. confinedTo is the volume of the connection's key, or 0.
// A store that is nearly full keeps only the sum of the rows. Kinds: TooLarge, Invalid, and Busy if it is full.
func (s *Store) Put(from *wire.Hello, confinedTo eggs.InodeID, body []byte) error {
	report, rows, err := decode(body, confinedTo)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(from)
	if len(rows) > 0 && s.bytes+report.SizeVT() > maxDetailedBytes {
		report.Rows = rowsToWire(sumOf(rows))
	}
	if s.bytes+report.SizeVT() > maxStoredBytes {
		return eggs.E("load.Put", eggs.Busy, "the node has reached its memory limit for load reports")
	}
	r := &storedReport{}
	if r.encoded, err = report.MarshalVT(); err != nil {
		return &eggs.Error{Op: "load.Put", Kind: eggs.Invalid, Err: err}
	}
	r.expiry = time.AfterFunc(keepTime, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.reports[from] == r {
			s.remove(from)
		}
	})
	if s.reports == nil {
		s.reports = map[*wire.Hello]*storedReport{}
	}
	s.reports[from] = r
	s.bytes += len(r.encoded)
	return nil
}

// decode returns a peer's report with bounded texts and without unknown fields, and its rows.
func decode(body []byte, confinedTo eggs.InodeID) (*wire.LoadReport, []row, error) {
	if len(body) > maxReportBytes {
		return nil, nil, eggs.E("load.Put", eggs.TooLarge,
			fmt.Sprintf("a load report of %d bytes; the limit is %d", len(body), maxReportBytes))
	}
	sent := &wire.LoadReport{}
	if err := sent.UnmarshalVT(body); err != nil {
		return nil, nil, &eggs.Error{Op: "load.Put", Kind: eggs.Invalid, Err: err}
	}
	if sent.IntervalNs <= 0 || len(sent.Rows) > maxNamedRows+1 {
		return nil, nil, eggs.E("load.Put", eggs.Invalid,
			fmt.Sprintf("a load report needs an interval, and has at most %d rows", maxNamedRows+1))
	}
	rows := make([]row, len(sent.Rows))
	for i, m := range sent.Rows {
		rows[i] = rowFromWire(m)
		if confinedTo != 0 {
			rows[i].Volume = confinedTo
		}
	}
	return &wire.LoadReport{IntervalNs: sent.IntervalNs, Sequence: sent.Sequence, Rows: rowsToWire(rows...)}, rows, nil
}

// remove drops the report of a connection, if it has one. mu is held.
func (s *Store) remove(from *wire.Hello) {
	if r := s.reports[from]; r != nil {
		r.expiry.Stop()
		s.bytes -= len(r.encoded)
		delete(s.reports, from)
	}
}

// Get returns the report of a connection, or nil.
func (s *Store) Get(from *wire.Hello) *wire.LoadReport {
	s.mu.Lock()
	r := s.reports[from]
	s.mu.Unlock()
	if r == nil {
		return nil
	}
	report := &wire.LoadReport{}
	_ = report.UnmarshalVT(r.encoded) // Put has encoded it
	return report
}
