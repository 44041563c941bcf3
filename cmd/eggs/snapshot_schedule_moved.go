package main

import (
	"context"
	"fmt"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	stall "eggsfs/internal/progress"
	"eggsfs/wire"
)

// unscheduledPaths finds the schedules whose directory has moved, and has left its path to a directory without a
// schedule. It returns that directory by the schedule's root. roots has the directories of all schedules.
func unscheduledPaths(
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
		a, err := fspath.Attr(fsys, s.Path)
		switch kind := eggs.KindOf(err); {
		case kind == eggs.NotExist || kind == eggs.NotDir || kind == eggs.Loop:
		case err != nil:
			return nil, err
		case a.ID.IsDir() && !scheduled[a.ID]:
			found[s.Root] = client.SnapshotRoot{ID: a.ID, Path: s.Path}
		}
	}
	return found, nil
}

// movedScheduleProblem describes a result of unscheduledPaths.
func movedScheduleProblem(former, present string) *wire.Problem {
	return &wire.Problem{
		Code: "schedule-moved", Subject: quoted(former),
		What: fmt.Sprintf("%s has no snapshot schedule: it has followed the former directory to %s",
			quoted(former), quoted(present)),
		Doing: "run 'eggs snapshot schedule' for the new directory, or again for the moved one to confirm its path",
	}
}

// movedSchedulesShown bounds the schedules that a status names. One rename can move thousands.
const movedSchedulesShown = 10

// addMovedSchedules adds the paths that have lost their schedule to the problems of a status. If they can't be
// determined, it adds a note.
func addMovedSchedules(ctx context.Context, c *client.Client, st *client.ClusterStatus) {
	if health.Snapshots(st.Nodes).GetSchedules() == 0 {
		return
	}
	ctx, cancel := stall.WithTimeout(ctx, 2*firstAnswer)
	defer cancel()
	problems, err := movedScheduleProblems(ctx, c)
	if err != nil {
		st.Notes = append(st.Notes, "the paths of the snapshot schedules could not be checked: "+userMessage(err))
	}
	if len(problems) > movedSchedulesShown {
		problems = append(problems[:movedSchedulesShown], &wire.Problem{
			Code:  "schedules-moved",
			What:  fmt.Sprintf("%d paths in all have lost their snapshot schedule", len(problems)),
			Doing: "'eggs snapshot list' names them",
		})
	}
	st.Problems = append(st.Problems, problems...)
	if len(problems) > 0 && st.Health == client.Healthy {
		st.Health = client.Degraded
	}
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
	unscheduled, err := unscheduledPaths(ctx, c, schedules, roots)
	for _, id := range ids {
		if former, left := unscheduled[id]; left {
			problems = append(problems, movedScheduleProblem(former.Path, roots[id].Path))
		}
	}
	return problems, err
}
