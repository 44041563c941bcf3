package web

import (
	"fmt"
	"html/template"
	"slices"

	"github.com/dustin/go-humanize"

	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
	"eggsfs/internal/metrics"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// safetyRow is one class of files on the first page.
type safetyRow struct {
	Class, Files, Bytes string
	Bad                 bool // the class has files, or must have
}

// safetyPanel is what the first page says about the safety of files.
type safetyPanel struct {
	Rows    []safetyRow
	Unknown string // why the counts are incomplete
	Notes   []template.HTML
}

func (l *model) safety() safetyPanel {
	s := l.st.Safety
	var p safetyPanel
	for _, note := range l.st.Notes {
		// Warnings are at the top of the page.
		if !slices.ContainsFunc(l.st.Warnings, func(w *wire.Problem) bool { return health.NoteOf(w) == note }) {
			p.Notes = append(p.Notes, l.linked(note))
		}
	}
	leaderless := l.leaderlessShards() // a leader that has lost its majority still reports its last counts
	uncounted := max(leaderless, eggs.Shards-int(s.GetShards())+int(s.GetIncomplete()))
	for _, c := range safety.Shown {
		t := safety.Tally(s, c.Bit)
		row := safetyRow{c.Text, humanize.Comma(int64(t.GetFiles())), humanize.IBytes(t.GetBytes()), t.GetFiles() > 0}
		switch {
		case uncounted > 0 && row.Bad:
			row.Files, row.Bytes = "at least "+row.Files, "at least "+row.Bytes
		case uncounted > 0:
			row.Files, row.Bytes = "unknown", "unknown"
			row.Bad = c.Bit == safety.Unavailable && leaderless > 0
		}
		p.Rows = append(p.Rows, row)
	}
	if uncounted > 0 {
		p.Unknown = fmt.Sprintf("The files of %d of %d shards are not counted.", uncounted, eggs.Shards)
	}
	if leaderless > 0 {
		p.Unknown += " All files of " + display.Count(leaderless, "shard") + " without a leader are unavailable."
	}
	return p
}

func (l *model) leaderlessShards() int {
	n := eggs.Shards
	for g, leader := range l.st.Routes.GetLeaders() {
		if g < eggs.Shards && leader != 0 {
			n--
		}
	}
	return n
}

// measureSafety gives a node's counts.
func measureSafety(to metrics.Sink, s *wire.Safety) {
	for _, c := range safety.Shown {
		t := safety.Tally(s, c.Bit)
		to.Value(metrics.UnsafeFiles, float64(t.GetFiles()), c.Name)
		to.Value(metrics.UnsafeBytes, float64(t.GetBytes()), c.Name)
	}
	to.Value(metrics.ShardsCounted, float64(s.GetShards()-s.GetIncomplete()))
}
