package web

import (
	"context"
	"slices"
	"testing"
	"time"

	"eggsfs/eggs"
)

// surveys is a reporter of a node that can ask the shards.
type surveys struct {
	shows
	asked *[]eggs.DiskID
}

func (surveys) Usage(context.Context) (eggs.Usage, error) {
	return eggs.Usage{Files: 1234, Bytes: 5 << 30}, nil
}

func (s surveys) Left(_ context.Context, retired []eggs.DiskID) (map[eggs.DiskID]Left, error) {
	*s.asked = retired
	left := map[eggs.DiskID]Left{}
	for _, d := range retired {
		left[d] = Left{}
	}
	left[30] = Left{Files: 3, Blocks: 12}
	return left, nil
}

func (surveys) Paths(_ context.Context, dirs []uint64) map[uint64]string {
	if !slices.Contains(dirs, 1) {
		return nil
	}
	return map[uint64]string{1: "/<img src=x>\n"}
}

// TestSurvey: what the shards know must be on the page: how many files there are, and what a dead disk still lacks. They
// are asked no more about a disk that lacks nothing, or the question would grow with every disk that ever died.
func TestSurvey(t *testing.T) {
	var asked []eggs.DiskID
	s := serverOf(surveys{shows{st: leaving()}, &asked})
	ask(s, "/", t.Context())
	<-s.shards.done // the first page does not wait for long
	inOrder(t, ask(s, "/", t.Context()).Body.String(), "Space", "1,234 files", "with 5.0 GiB",
		"disk 000000000000001e is leaving and still has 12 blocks of 3 files")
	if !slices.Equal(asked, []eggs.DiskID{13, 30}) {
		t.Errorf("the shards were asked about the disks %v", asked)
	}
	s.shards.begun = time.Time{}
	ask(s, "/", t.Context())
	<-s.shards.done
	if !slices.Equal(asked, []eggs.DiskID{30}) {
		t.Errorf("then they were asked about the disks %v", asked)
	}
}
