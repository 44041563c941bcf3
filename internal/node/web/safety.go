package web

import (
	"slices"

	"github.com/dustin/go-humanize"

	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/metrics"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// safetyRow is one class of files on the first page.
type safetyRow struct {
	Class, Files, Bytes string
	Bad                 bool // the class has files
}

// safetyPanel is what the first page says about the safety of files.
type safetyPanel struct {
	Rows  []safetyRow
	Notes []string
}

func (l *model) safety() safetyPanel {
	s := l.st.Safety
	p := safetyPanel{Notes: slices.DeleteFunc(slices.Clone(l.st.Notes), func(note string) bool {
		// Warnings are at the top of the page.
		return slices.ContainsFunc(l.st.Warnings, func(w *wire.Problem) bool { return health.NoteOf(w) == note })
	})}
	for _, c := range safety.Shown {
		t := safety.Tally(s, c.Bit)
		p.Rows = append(p.Rows, safetyRow{
			c.Text, humanize.Comma(int64(t.GetFiles())), humanize.IBytes(t.GetBytes()), t.GetFiles() > 0,
		})
	}
	if s.GetIncomplete() > 0 || s.GetShards() < eggs.Shards {
		p.Notes = append([]string{"not all shards are counted, so the numbers may be too low"}, p.Notes...)
	}
	return p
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
