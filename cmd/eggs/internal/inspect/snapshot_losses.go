package inspect

import (
	"context"
	"fmt"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/display"
)

// shortExpiry is the life below which a new snapshot needs a confirmation: its minutes may be meant as months.
const shortExpiry = time.Hour

// ExpiryLosses describes a short life of a new snapshot. after is 0 if it does not expire.
func ExpiryLosses(p, name string, after time.Duration) []string {
	if after == 0 || after >= shortExpiry {
		return nil
	}
	return []string{fmt.Sprintf("%s: the snapshot %s expires after only %s; months are written as in 6mo",
		cli.Quoted(p), name, cli.DurationInWords(after))}
}

// ReleaseLosses describes what becomes of a snapshot of the directory at p without its hold.
func ReleaseLosses(p string, s client.NamedSnapshot, now time.Time) []string {
	fate := "can be removed"
	switch {
	case !s.Held:
		return nil
	case s.Expires > eggs.TimeOf(now):
		fate = "expires at " + cli.FormatSeconds(cli.TimeUnlessZero(s.Expires))
	case s.Expires != 0:
		fate = "is removed at once: it expired at " + cli.FormatSeconds(cli.TimeUnlessZero(s.Expires))
	case s.Period != "":
		fate = "can be removed, also by the next " + s.Period + " run of a schedule"
	}
	return []string{fmt.Sprintf("%s: without its hold, the snapshot %s %s", cli.Quoted(p), s.Name, fate)}
}

// ScheduleLosses describes what the directory at p loses if these periods replace its schedule.
func ScheduleLosses(
	ctx context.Context, c *client.Client, p string, dir eggs.InodeID, periods []client.SnapshotPeriod,
) ([]string, error) {
	schedules, err := c.SnapshotSchedules(ctx, dir)
	if err != nil {
		return nil, err
	}
	snapshots, err := c.NamedSnapshots(ctx, dir)
	if err != nil {
		return nil, err
	}
	var old []client.SnapshotPeriod
	if len(schedules) > 0 {
		old = schedules[0].Periods
	}
	return periodLosses(p, old, periods, snapshots), nil
}

func periodLosses(p string, old, periods []client.SnapshotPeriod, snapshots []client.NamedSnapshot) (losses []string) {
	for _, was := range old {
		if keptBy(periods, was.Name) == 0 {
			losses = append(losses, fmt.Sprintf("%s: %s=%d is dropped, so no more %[2]s snapshots are created",
				cli.Quoted(p), was.Name, was.Keep))
		}
	}
	unheld := map[string]int{}
	for _, s := range snapshots {
		if !s.Held {
			unheld[s.Period]++
		}
	}
	for _, is := range periods {
		text := fmt.Sprintf("%s: the schedule keeps %s", cli.Quoted(p), display.Count(is.Keep, is.Name+" snapshot"))
		was, pruned := keptBy(old, is.Name), unheld[is.Name]+1-is.Keep
		switch {
		case was == 0 && pruned > 0:
			text += fmt.Sprintf(", and at once removes the oldest %d of an earlier schedule", pruned)
		case was > is.Keep && pruned > 0:
			text += fmt.Sprintf(", was %d. Its next run removes the oldest %d", was, pruned)
		case was > is.Keep:
			text += fmt.Sprintf(", was %d", was)
		default:
			continue
		}
		losses = append(losses, text)
	}
	return losses
}

// keptBy returns the count of a period, or 0 if the schedule lacks it.
func keptBy(schedule []client.SnapshotPeriod, period string) int {
	i := slices.IndexFunc(schedule, func(p client.SnapshotPeriod) bool { return p.Name == period })
	if i < 0 {
		return 0
	}
	return schedule[i].Keep
}
