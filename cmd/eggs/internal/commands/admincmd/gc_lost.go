package admincmd

import (
	"context"
	"fmt"
	"path"
	"strings"

	"github.com/dustin/go-humanize"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/loss"
	"eggsfs/internal/maintenance/usage"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// collectLost is gc --lost.
func collectLost(ctx context.Context, o *cli.Options, c *client.Client, yes bool) (gc.Report, error) {
	if !yes {
		if err := confirm(ctx, "--lost", "Discard all lost old versions permanently?"); err != nil {
			return gc.Report{}, err
		}
	}
	return discardLost(ctx, o, c)
}

// finishRestore follows the confirmation of a restore. The backup has old versions whose blocks were erased afterwards,
// and the cluster would count as unavailable until those expire.
func finishRestore(ctx context.Context, o *cli.Options, c *client.Client) error {
	r, err := discardLost(ctx, o, c)
	if err == nil {
		return nil
	}
	const rest = "the restore is confirmed, but lost old versions may remain"
	mustWait := eggs.KindOf(err) == eggs.Busy
	isProtected := eggs.KindOf(err) == eggs.Permission && (r.Retained || r.Locked)
	switch {
	case mustWait:
		o.Warn("%s: %s, and run 'eggs gc --lost'", rest, cli.UserMessage(err))
	case isProtected:
		o.Warn("%s: %s", rest, cli.UserMessage(err))
	default:
		return cli.Plain(fmt.Sprintf("%s: %s; run 'eggs gc --lost'", rest, cli.UserMessage(err)), err)
	}
	return nil
}

// discardLost frees the old versions whose content is lost, and names each. Kind Busy while their blocks may yet be
// found.
func discardLost(ctx context.Context, o *cli.Options, c *client.Client) (r gc.Report, err error) {
	if err := inspect.CheckSearchEnded(ctx, c, "eggs.gc"); err != nil {
		return r, err
	}
	facts, err := clusterfacts.Fetch(ctx, c)
	if err != nil {
		return r, err
	}
	notFinal := checkLossesFinal(facts, c.Routes()) // before the checker notes which disks are gone
	checker, err := loss.NewChecker(ctx, c)
	if err != nil {
		return r, err
	}
	survey, err := checker.ConfirmedSurvey(ctx)
	if err != nil || !survey.Any() {
		return r, err
	}
	if notFinal != nil {
		return r, notFinal
	}
	inspect.NoticeGC(ctx, c, "--lost", nil)
	var dir eggs.InodeID
	var dirPath string
	r, err = gc.NewCollector(gc.Config{Client: c}).DiscardLost(ctx, gc.Discard{
		IsLost: survey.IsLost,
		Discarded: func(v gc.LostVersion) {
			if v.Dir != dir {
				dir, dirPath = v.Dir, usage.DisplayPaths(ctx, c, []uint64{uint64(v.Dir)})[uint64(v.Dir)]
			}
			fmt.Fprintf(display.Stderr, "discarded a lost old version of %s (%s, of %s)\n", lostName(v, dirPath),
				humanize.IBytes(uint64(v.Size)), cli.FormatChangeTime(new(v.Time.Std().UTC())))
		},
	})
	if r.Retained || r.Locked {
		return r, cli.Plain(keptText(r), err)
	}
	if err != nil {
		return r, err
	}
	if survey, err = checker.Survey(ctx); err == nil && survey.Any() {
		o.Warn("other files are still lost: 'eggs fsck' names them; replace current ones with " +
			"'eggs undelete --lost /' or delete them, and run 'eggs gc --lost'")
	}
	return r, err
}

// checkLossesFinal fails with Kind Busy if blocks that count as lost may have moved to a disk that is away.
func checkLossesFinal(facts *wire.Facts, routes *wire.Routes) error {
	if safety.RestoreUnconfirmed(facts) {
		return eggs.E("eggs.gc", eggs.Busy, "the restore is not confirmed, so lost blocks may yet be found: "+
			"see docs/runbook/restore.md")
	}
	topology := safety.NewTopology(facts, routes)
	var away []string
	for _, d := range facts.GetDisks() {
		id := eggs.DiskID(d.Id)
		if !safety.GivenUp(d) && topology.State(id, false) != safety.Good {
			away = append(away, display.ShortID(id))
		}
	}
	if len(away) == 0 {
		return nil
	}
	return eggs.E("eggs.gc", eggs.Busy, fmt.Sprintf("nothing is discarded while a disk is away (%s): bring it back, "+
		"or give it up with 'eggs disk retire --lost DISK'", strings.Join(away, ", ")))
}

// lostName names a version for people. dirPath is empty if its directory has no path.
func lostName(v gc.LostVersion, dirPath string) string {
	switch {
	case v.Dir.IsAnchor():
		return "a file with hard links"
	case dirPath == "":
		return fmt.Sprintf("%s in directory %s", cli.Quoted(v.Name), v.Dir)
	}
	return cli.Quoted(path.Join(dirPath, v.Name))
}

// keptText says why lost versions have stayed, and what to do.
func keptText(r gc.Report) string {
	var steps []string
	if r.Retained {
		steps = append(steps, "remove the snapshots that 'eggs snapshot list --lost' shows, with their intact files")
	}
	if r.Locked {
		steps = append(steps, "wait for the end of the object locks, or release them")
	}
	return fmt.Sprintf("%s; to discard those versions, %s, and run 'eggs gc --lost'", strings.Join(r.Reasons, "; "),
		strings.Join(steps, ", "))
}
