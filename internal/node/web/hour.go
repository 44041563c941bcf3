package web

import (
	"fmt"
	"math"
	"time"

	"github.com/dustin/go-humanize"

	"eggsfs/wire"
)

const (
	hourMinutes = 60
	stepMinutes = 5 // of a row of the metrics table
)

// minute is what some nodes did in one minute.
type minute struct {
	queries, changes, failed uint64
	read, written            uint64 // bytes
	// The highest p99 latency of any node, in microseconds. The nodes report too little to compute the cluster's p99.
	slowQueries, slowChanges uint64

	starting bool // a node started in this minute or the one before
}

func (m *minute) add(o *wire.Minute) {
	m.queries, m.changes, m.failed = m.queries+o.Queries, m.changes+o.Changes, m.failed+o.Failed
	m.read, m.written = m.read+o.Read, m.written+o.Written
	m.slowQueries, m.slowChanges = max(m.slowQueries, o.SlowestQueries), max(m.slowChanges, o.SlowestChanges)
}

// hour is what some nodes did in each of the last 60 minutes, the latest last. The current minute is left out.
type hour struct {
	minutes [hourMinutes]minute
	known   int             // how many of them, up to the latest, a node has reported
	nodes   map[uint64]bool // that report
	last    int64           // the number of the latest
}

func hourOf(runs []run, now time.Time) *hour {
	h := &hour{last: now.Unix()/60 - 1, nodes: map[uint64]bool{}}
	for _, r := range runs {
		if len(r.minutes) == 0 {
			continue // it is of a version that does not count, or has just started
		}
		h.nodes[r.node] = true
		h.known = max(h.known, knownMinutes(r, now))
		started := r.started.Std().Unix()/60 - h.last + hourMinutes - 1
		for i := max(started, 0); i < min(started+2, hourMinutes); i++ {
			h.minutes[i].starting = true
		}
		for _, m := range r.minutes {
			if i := m.Number - h.last + hourMinutes - 1; i >= 0 && i < hourMinutes {
				h.minutes[i].add(m)
			}
		}
	}
	return h
}

// knownMinutes is how many whole minutes of the last hour a node was there.
func knownMinutes(r run, now time.Time) int {
	up := now.Unix()/60 - r.started.Std().Unix()/60
	return int(min(max(up, 0), hourMinutes))
}

// at is when a minute began.
func (h *hour) at(i int) string {
	return time.Unix((h.last-hourMinutes+1+int64(i))*60, 0).Local().Format("15:04")
}

// failed says how many operations nodes could not do while a node was starting, or else at other times; "" for none.
func (h *hour) failed(starting bool) string {
	sum, last := uint64(0), 0
	for i, m := range h.minutes {
		if m.failed > 0 && m.starting == starting {
			sum, last = sum+m.failed, i
		}
	}
	if sum == 0 {
		return ""
	}
	return fmt.Sprintf("%s failed, the last at %s", humanize.Comma(int64(sum)), h.at(last))
}

// metricsRow is a row of the table that says what the charts show.
type metricsRow struct {
	From                            string
	Queries, Changes, Read, Written string
	Failed                          uint64
	SlowQueries, SlowChanges        string
}

// table returns the metrics of the hour, the latest first.
func (h *hour) table() (rows []metricsRow) {
	for from := hourMinutes - stepMinutes; from >= 0 && from+stepMinutes > hourMinutes-h.known; from -= stepMinutes {
		var sum minute
		begin := max(from, hourMinutes-h.known)
		for _, m := range h.minutes[begin : from+stepMinutes] {
			sum.add(&wire.Minute{
				Queries: m.queries, Changes: m.changes, Failed: m.failed, Read: m.read, Written: m.written,
				SlowestQueries: m.slowQueries, SlowestChanges: m.slowChanges,
			})
		}
		seconds := float64(from+stepMinutes-begin) * 60
		rows = append(rows, metricsRow{
			From: h.at(begin), Failed: sum.failed,
			Queries: perSecond(float64(sum.queries) / seconds), Changes: perSecond(float64(sum.changes) / seconds),
			Read: bytesPerSecond(float64(sum.read) / seconds), Written: bytesPerSecond(float64(sum.written) / seconds),
			SlowQueries: micros(float64(sum.slowQueries)), SlowChanges: micros(float64(sum.slowChanges)),
		})
	}
	return rows
}

// perSecond is a rate in words.
func perSecond(v float64) string {
	switch {
	case v == 0:
		return "0/s"
	case v < 0.1:
		return "<0.1/s"
	case v < 10:
		return fmt.Sprintf("%.1f/s", v)
	}
	return humanize.Comma(int64(math.Round(v))) + "/s"
}

func bytesPerSecond(v float64) string { return humanize.IBytes(uint64(v)) + "/s" }

// micros is a time in microseconds, in words.
func micros(v float64) string {
	switch {
	case v == 0:
		return "–" // there were none
	case v < 1000:
		return fmt.Sprintf("%.0f µs", v)
	case v < 10_000:
		return fmt.Sprintf("%.1f ms", v/1000)
	case v < 1e6:
		return fmt.Sprintf("%.0f ms", v/1000)
	}
	return fmt.Sprintf("%.1f s", v/1e6)
}
