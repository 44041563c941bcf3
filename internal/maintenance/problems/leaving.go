package problems

import (
	"context"
	"fmt"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/maintenance/membership"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// addLeavingDisks adds what is left on disks that are leaving. If that can't be counted, it adds this as a problem.
func (f *Findings) addLeavingDisks(
	ctx context.Context, c *client.Client, st *client.ClusterStatus, all []eggs.DiskID,
) {
	ctx, cancel := progress.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if len(all) == 0 {
		return
	}
	tell := func(code, subject, doing, what string, a ...any) {
		f.Problems = append(f.Problems, &wire.Problem{
			Code: code, Subject: subject, What: fmt.Sprintf(what, a...), Doing: doing,
		})
	}
	left, err := repair.LeftOn(ctx, c, all, st.Nodes...)
	if err == nil {
		f.Left = left
	}
	doing := "the nodes rebuild them on other disks"
	if why, err := repair.NoPlace(ctx, c, all); err == nil && why != "" {
		doing = why
	}
	m := membership.FromStatus(c, st)
	for _, d := range all {
		fact := clusterfacts.Disk(st.NewestFacts(), uint64(d))
		switch n := left[d]; {
		case n.Blocks == 0:
		case fact.GetAbsent():
			tell("disk-leaving", d.String(), doing+"; they count again if the disk returns", "%s", LeftText(fact, n))
		case m.HasOnlyGarbage(ctx, d):
			tell("disk-drained", d.String(), "run 'eggs disk retire "+d.String()+"'",
				"disk %s is drained, but %s%s that no file needs can't be erased", d, n.Accuracy,
				display.Count(n.Blocks, "block"))
		default:
			tell("disk-leaving", d.String(), doing, "%s", LeftText(fact, n))
		}
	}
	if err != nil {
		tell("leaving-uncounted", "", "ask again", "what is still on %s that blocks leave could not be counted: %s",
			display.Count(len(all), "disk"), display.ErrorText(err))
	}
}

// LeftText says what the shards still have on a disk that blocks leave.
func LeftText(f *wire.DiskFact, n repair.Left) string {
	has := fmt.Sprintf("%s%s of %s", n.Accuracy, display.Count(n.Blocks, "block"), display.Count(n.Files, "file"))
	if f.GetAbsent() {
		return fmt.Sprintf("disk %s is absent and still has %s", eggs.DiskID(f.GetId()), has)
	}
	return fmt.Sprintf("disk %s is leaving and still has %s", eggs.DiskID(f.GetId()), has)
}
