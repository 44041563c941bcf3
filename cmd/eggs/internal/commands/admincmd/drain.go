package admincmd

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/membership"
)

// sayDraining tells a user who does not wait for the drain whether something blocks it.
func sayDraining(ctx context.Context, o *cli.Options, m *membership.View, name string, on bool, disks ...eggs.DiskID) {
	if !on {
		o.Say("%s is not draining", name)
		return
	}
	o.Say("%s is draining", name)
	if why := obstacleText(m.DrainObstacle(ctx, disks)); why != "" {
		o.Say("%s: %s", name, why)
	}
}

// warnOfRisk warns if the drain of disks puts files at risk.
func warnOfRisk(ctx context.Context, o *cli.Options, m *membership.View, name string, disks ...eggs.DiskID) {
	if risk := m.DrainRisk(ctx, disks); risk != "" {
		o.Warn("%s: %s", name, risk)
	}
}

// waitDrained waits until nothing is left. Every 10 s it says how much is, with an estimate of the time.
func waitDrained(
	ctx context.Context, o *cli.Options, c *client.Client, name string,
	remainder func(*membership.View) (membership.Remainder, error),
) error {
	const every, reportEvery = 500 * time.Millisecond, 10 * time.Second
	began, last, first := time.Now(), time.Time{}, uint64(0)
	least, moved := uint64(math.MaxUint64), began
	for {
		sampled := time.Now()
		m, r, err := sampleDrain(ctx, c, remainder)
		pause := max(every, time.Since(sampled)) // a sample may list all files of a disk
		if err != nil {
			return err
		}
		left, text := r.Count, r.Summary
		if left == 0 && r.KeepsGarbage {
			o.Say("%s holds nothing that a file needs", name)
			return nil
		}
		if left == 0 {
			o.Say("%s holds nothing", name)
			return nil
		}
		if left < least {
			least, moved = left, time.Now()
		}
		if first = max(first, left); time.Since(last) > reportEvery {
			if why := whyStuck(ctx, m, r); why != "" {
				text += "; " + why
			} else if time.Since(moved) > reportEvery && m != nil {
				text += "; " + whySlow(ctx, m, r.Disks)
			} else if done := first - left; done > 0 {
				text += fmt.Sprintf(", about %s to go", (time.Since(began) / time.Duration(done) *
					time.Duration(left)).Round(time.Second))
			}
			o.Say("%s: %s", name, text)
			last = time.Now()
		}
		if !backoff.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

// sampleDrain returns the current view and the remainder in it. If the cluster does not answer, the view is nil and the
// drain counts as unfinished.
func sampleDrain(
	ctx context.Context, c *client.Client, remainder func(*membership.View) (membership.Remainder, error),
) (*membership.View, membership.Remainder, error) {
	m, err := membership.Read(ctx, c)
	if err != nil {
		return nil, membership.Remainder{Count: 1, Summary: err.Error()}, nil
	}
	r, err := remainder(m)
	return m, r, err
}

// whyStuck says why a drain can't finish without the operator, and what to do. It returns "" if no reason is known.
func whyStuck(ctx context.Context, m *membership.View, r membership.Remainder) string {
	switch {
	case m == nil:
		return ""
	case len(r.Missing) > 0:
		var steps []string
		for _, d := range r.Missing {
			steps = append(steps, fmt.Sprintf("disk %[1]s is not served, so what is on it is not known: bring it "+
				"back, or run 'eggs disk retire --lost %[1]s' if it is permanently lost", display.ShortID(d)))
		}
		return strings.Join(steps, "; ")
	case r.Unserved:
		return "not all of its disks are served, so what is on them is not known: start it with " +
			"all of them, or run 'eggs node remove --lost NODE' if it is permanently lost"
	}
	return obstacleText(m.DrainObstacle(ctx, r.Disks))
}

// obstacleText returns "" for nil.
func obstacleText(obstacle *membership.Obstacle) string {
	if obstacle == nil {
		return ""
	}
	var classes []string
	for _, k := range obstacle.Fitting {
		size := strings.ReplaceAll(humanize.IBytes(uint64(k.MaxSize)), " ", "")
		classes = append(classes, size+":"+k.Parity.String())
	}
	return obstacle.Why + "; or reduce the files' redundancy to fit, with 'eggs policy set / span=" +
		strings.Join(classes, ",") + "' and 'eggs rewrite /'; or cancel the drain with --undo"
}

// whySlow says why disks still hold blocks, although these have a place to go to.
func whySlow(ctx context.Context, m *membership.View, disks []eggs.DiskID) string {
	d, err := m.DrainDelay(ctx, disks)
	if err != nil {
		return "can't tell what is left: " + err.Error()
	}
	return delayText(d)
}

func delayText(d membership.Delay) string {
	var all []string
	if d.Unmoved > 0 {
		all = append(all, fmt.Sprintf("%d files are not moved yet: 'eggs migrate' moves them now, or says why it "+
			"can't", d.Unmoved))
	}
	if d.Unmoved > 0 && d.Unreadable > 0 {
		all = append(all, fmt.Sprintf("%d files of the cluster are unavailable or lost, and their blocks can't move: "+
			"bring back their other disks, or delete the files, which 'eggs explain -r /' lists", d.Unreadable))
	}
	if d.Writing > 0 {
		all = append(all, fmt.Sprintf("%d files are under construction: a span moves once its writer has finished it, "+
			"or is dropped after two hours if the writer is dead: see 'eggs transient-files'", d.Writing))
	}
	const erasing = "blocks that were moved or deleted wait to be erased"
	switch {
	case d.Hold != "":
		all = append(all, d.Hold)
	case d.Erasing:
		all = append(all, erasing+", which takes a minute or two")
	}
	if len(all) == 0 {
		return "no file has blocks there"
	}
	return strings.Join(all, "; ")
}
