package snapshotcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/loss"
)

// lostSearchTime bounds the search for lost files in `eggs snapshot list`. Each snapshot may have a billion files.
const lostSearchTime = 10 * time.Second

// lossFields are the lost files of a snapshot in JSON.
type lossFields struct {
	LostFiles int             `json:"lost_files,omitempty"`
	Lost      []cli.PathField `json:"lost,omitempty"`      // with --lost
	Unchecked bool            `json:"unchecked,omitempty"` // the search has not reached it, or has failed
}

// addLosses marks the snapshots that have lost files, beginning with the newest. Without all it gives up after
// lostSearchTime, and never fails: the list must also be available while a shard is down.
func (l snapshotListing) addLosses(ctx context.Context, c *client.Client, all bool) error {
	if isConfined := c.Root() != eggs.Root; len(l.Snapshots) == 0 || isConfined && !all {
		return nil
	}
	if !all {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, lostSearchTime)
		defer cancel()
	}
	survey, err := loss.NewSurvey(ctx, c)
	for i := range slices.Backward(l.Snapshots) {
		row := &l.Snapshots[i]
		if err == nil {
			err = row.findLost(ctx, c, survey, all)
		}
		row.Unchecked = err != nil
	}
	if !all {
		return nil
	}
	return err
}

func (r *snapshotRow) findLost(ctx context.Context, c *client.Client, survey *loss.Survey, withPaths bool) error {
	paths, err := survey.Paths(ctx, c.InSnapshot(r.snapshot), r.snapshot.Root)
	r.LostFiles = len(paths)
	if withPaths {
		for _, p := range paths {
			r.Lost = append(r.Lost, cli.FieldOf(path.Join(r.Path, p)))
		}
	}
	if errors.Is(err, client.ErrSnapshotRemoved) {
		return nil
	}
	return err
}

// printLosses follows the table of snapshots.
func printLosses(out io.Writer, rows []snapshotRow) {
	unchecked := 0
	for _, r := range rows {
		count := display.Count(r.LostFiles, "file")
		if r.Unchecked || r.LostFiles == loss.MaxPaths {
			count = "at least " + count
		}
		switch {
		case r.LostFiles > 0:
			fmt.Fprintf(out, "! %s of %s has lost %s\n", r.Name, r.label(), count)
		case r.Unchecked:
			unchecked++
		}
		for _, p := range r.Lost {
			fmt.Fprintf(out, "    %s\n", cli.Printed(p.Path))
		}
	}
	if unchecked > 0 {
		fmt.Fprintf(out, "! %s could not be searched for lost files in %s; --lost has no time limit\n",
			display.Count(unchecked, "snapshot"), display.Duration(lostSearchTime))
	}
}
