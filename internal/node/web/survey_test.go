package web

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/problems"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/wire"
)

// surveys is a reporter of a node that can ask the shards.
type surveys struct {
	shows
	asked *[]eggs.DiskID
}

func (surveys) Usage(context.Context) (eggs.Usage, error) {
	return eggs.Usage{Files: 1234, Bytes: 5 << 30}, nil
}

func (s surveys) Survey(_ context.Context, _ *client.ClusterStatus, leaving []eggs.DiskID) problems.Findings {
	*s.asked = leaving
	left := map[eggs.DiskID]repair.Left{}
	for _, d := range leaving {
		left[d] = repair.Left{}
	}
	left[30] = repair.Left{Files: 3, Blocks: 12}
	return problems.Findings{Left: left, Problems: []*wire.Problem{problems.MovedSchedule("/a", "/b")}}
}

func (surveys) Paths(_ context.Context, dirs []uint64) map[uint64]string {
	if !slices.Contains(dirs, 1) {
		return nil
	}
	return map[uint64]string{1: "/<img src=x>\n"}
}

// TestSurvey: what the shards know must be on the page: how many files there are, and what a dead disk still lacks. They
// are asked no more about a retired disk that lacks nothing, or the question would grow with every dead disk.
func TestSurvey(t *testing.T) {
	var asked []eggs.DiskID
	s := serverOf(surveys{shows{st: leaving()}, &asked})
	ask(s, "/", t.Context())
	<-s.shards.done // the first page does not wait for long
	inOrder(t, ask(s, "/", t.Context()).Body.String(), "Space", "1,234 files", "with 5.0 GiB",
		"disk 000000000000001e is leaving and still has 12 blocks of 3 files")
	if !slices.Equal(asked, []eggs.DiskID{11, 12, 13, 20, 30}) {
		t.Errorf("the shards were asked about the disks %v", asked)
	}
	s.shards.due = time.Time{}
	ask(s, "/", t.Context())
	<-s.shards.done
	if !slices.Equal(asked, []eggs.DiskID{11, 12, 20, 30}) {
		t.Errorf("then they were asked about the disks %v", asked)
	}
}

// TestSurveyedProblems: the page, the API and the metric said healthy while `eggs status` reported a problem.
func TestSurveyedProblems(t *testing.T) {
	st := leaving()
	st.Health = client.Healthy
	s := serverOf(surveys{shows{st: st}, new([]eggs.DiskID)})
	s.health()
	<-s.shards.done
	for _, path := range []string{"/", "/api/status"} {
		got := ask(s, path, t.Context()).Body.String()
		if strings.Contains(got, client.Healthy) || strings.Count(got, "/a has no snapshot schedule") != 1 {
			t.Errorf("%s: %s", path, got)
		}
	}
	if got := s.health(); got != 1 {
		t.Errorf("the health metric is %v", got)
	}
}

// TestEmphasis: notes were red, while files at risk were plain.
func TestEmphasis(t *testing.T) {
	st := leaving()
	st.Safety = &wire.Safety{Shards: eggs.Shards, AtRisk: &wire.Tally{Files: 7}}
	st.Routes.Leaders = slices.Repeat([]uint64{1}, eggs.Groups)
	st.Warnings = []*wire.Problem{{What: "no backups"}}
	page := ask(serverOf(shows{st: st}), "/", t.Context()).Body.String()
	if !strings.Contains(page, "<p><b>Note: no backups") || strings.Count(page, `<tr class="warn">`) != 1 {
		t.Error(page)
	}
}
