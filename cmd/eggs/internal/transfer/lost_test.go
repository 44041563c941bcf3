package transfer

import (
	"os"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/loss"
)

// A repeated put skipped lost files, since they keep their sizes and times.
func TestPutReplacesLostFiles(t *testing.T) {
	s := newScene(t)
	text := strings.Repeat("content ", 8<<10)
	s.must(file("src/lost", text, 0o644), file("src/linked", text, 0o644), file("src/intact", text, 0o644),
		os.Link("src/linked", "src/second"))
	s.must(s.copy("put", "src/.", "/to", false))
	intact := s.attr("/to/intact").ID
	s.w.LoseContent(s.c, s.attr("/to/lost").ID, true)
	s.w.LoseContent(s.c, s.attr("/to/linked").ID, true)
	s.must(s.copy("put", "src/.", "/to", true))
	if s.attr("/to/intact").ID != intact {
		t.Fatal("the intact file was copied again")
	}
	s.w.LoseContent(s.c, intact, false)
	s.wantErrors(s.copy("put", "src/.", "/to", true), "remove this file, and copy it again")
}

func TestFailedSurveyFindsNoLoss(t *testing.T) {
	side := &cluster{survey: func() (*loss.Survey, error) { return nil, eggs.Timeout }}
	if isLost(t.Context(), side.node(&client.Attr{Size: 1}, "f")) {
		t.Fatal("the file counts as lost")
	}
}
