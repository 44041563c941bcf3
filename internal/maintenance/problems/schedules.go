package problems

import (
	"context"
	"fmt"
	"path"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// UnscheduledPaths finds the schedules whose directory has moved, and has left its path to a directory without a
// schedule. It returns that directory by the schedule's root. roots has the directories of all schedules.
func UnscheduledPaths(
	ctx context.Context, c *client.Client, all []client.SnapshotSchedule, roots map[eggs.InodeID]client.SnapshotRoot,
) (map[eggs.InodeID]client.SnapshotRoot, error) {
	scheduled := map[eggs.InodeID]bool{}
	for _, s := range all {
		scheduled[s.Root] = true
	}
	fsys := eggsfs.New(c).WithContext(ctx)
	found := map[eggs.InodeID]client.SnapshotRoot{}
	for _, s := range all {
		if s.Path == "" || s.Suspended || s.Path == roots[s.Root].Path {
			continue
		}
		info, err := fsys.Stat(path.Join(".", s.Path))
		switch kind := eggs.KindOf(err); {
		case kind == eggs.NotExist || kind == eggs.NotDir || kind == eggs.Loop:
		case err != nil:
			return nil, err
		case info.IsDir():
			if id := info.Sys().(*client.Attr).ID; !scheduled[id] {
				found[s.Root] = client.SnapshotRoot{ID: id, Path: s.Path}
			}
		}
	}
	return found, nil
}

// MovedSchedule describes a result of UnscheduledPaths.
func MovedSchedule(former, present string) *wire.Problem {
	return &wire.Problem{
		Code: "schedule-moved", Subject: display.Quote(former),
		What: fmt.Sprintf("%s has no snapshot schedule: it has followed the former directory to %s",
			display.Quote(former), display.Quote(present)),
		Doing: "run 'eggs snapshot schedule DIR PERIOD=COUNT…' for the new directory, or again for the moved one to " +
			"confirm its path",
	}
}

// movedSchedulesShown bounds the schedules that a status names. One rename can move thousands.
const movedSchedulesShown = 10

// addMovedSchedules adds the paths that have lost their schedule. If they can't be
// determined, it adds a note.
func (f *Findings) addMovedSchedules(ctx context.Context, c *client.Client, st *client.ClusterStatus) {
	if health.Snapshots(st.Nodes).GetSchedules() == 0 {
		return
	}
	ctx, cancel := progress.WithTimeout(ctx, queryTimeout)
	defer cancel()
	problems, err := movedScheduleProblems(ctx, c)
	if err != nil {
		f.Notes = append(f.Notes, "the paths of the snapshot schedules could not be checked: "+display.ErrorText(err))
	}
	if len(problems) > movedSchedulesShown {
		problems = append(problems[:movedSchedulesShown], &wire.Problem{
			Code:  "schedules-moved",
			What:  fmt.Sprintf("%d paths in all have lost their snapshot schedule", len(problems)),
			Doing: "'eggs snapshot list' names them",
		})
	}
	f.Problems = append(f.Problems, problems...)
}

func movedScheduleProblems(ctx context.Context, c *client.Client) (problems []*wire.Problem, err error) {
	schedules, err := c.SnapshotSchedules(ctx)
	if err != nil {
		return nil, err
	}
	var ids []eggs.InodeID
	for _, s := range schedules {
		ids = append(ids, s.Root)
	}
	roots, err := c.SnapshotRoots(ctx, ids...)
	if err != nil {
		return nil, err
	}
	unscheduled, err := UnscheduledPaths(ctx, c, schedules, roots)
	for _, id := range ids {
		if former, left := unscheduled[id]; left {
			problems = append(problems, MovedSchedule(former.Path, roots[id].Path))
		}
	}
	return problems, err
}
