package mirrorcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// mirrorRow is a line of `eggs mirror list`. It must not have the token.
type mirrorRow struct {
	cli.PathField
	ID       string          `json:"id"`
	Source   string          `json:"source"`
	State    string          `json:"state"`
	Lag      float64         `json:"lag_seconds"`
	MaxLag   float64         `json:"max_lag_seconds"`
	Lagging  bool            `json:"lagging"`
	Synced   *time.Time      `json:"synced,omitempty"`   // the source's time in the last complete round
	Finished *time.Time      `json:"finished,omitempty"` // the end of the last round, even a partial one
	Snapshot string          `json:"snapshot,omitempty"` // of that round
	Round    string          `json:"unfinished_round,omitempty"`
	Failed   []cli.PathField `json:"failed"`
	Error    string          `json:"error,omitempty"`
	FullWalk string          `json:"full_walk,omitempty"` // why the last round had to list the whole source
}

func mirrorRowOf(m *wire.Mirror, p string) mirrorRow {
	lag := mirrors.Lag(m, eggs.TimeOf(time.Now()))
	return mirrorRow{
		PathField: cli.FieldOf(p), ID: eggs.InodeID(m.Volume).String(), Source: sourceOf(m), State: mirrorState(m),
		Lag: lag.Round(time.Second).Seconds(), MaxLag: time.Duration(m.MaxLagNs).Seconds(),
		Lagging: lag > time.Duration(m.MaxLagNs), Synced: cli.TimeUnlessZero(eggs.Time(m.Synced)),
		Finished: cli.TimeUnlessZero(eggs.Time(m.Finished)), Snapshot: m.Base, Round: m.Round,
		Failed: replicaPaths(p, m.Failed), Error: m.Error, FullWalk: m.FullWalk,
	}
}

// replicaPath returns the path in the cluster of a path within the replica at volume.
func replicaPath(volume, p string) string {
	if p = strings.TrimPrefix(p, "/"); p == "" || p == "." {
		return volume
	}
	return fspath.Join(volume, p)
}

func replicaPaths(volume string, paths []string) []cli.PathField {
	all := []cli.PathField{}
	for _, p := range paths {
		all = append(all, cli.FieldOf(replicaPath(volume, p)))
	}
	return all
}

func mirrorState(m *wire.Mirror) string {
	switch {
	case m.State != wire.Mirror_FOLLOWING:
		return strings.ToLower(m.State.String())
	case m.Error != "":
		return "failing"
	case m.Round != "":
		return "copying"
	case len(m.Failed) > 0:
		return "partial"
	case m.Base == "":
		return "new"
	}
	return "following"
}

func mirrorListCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "list the mirrors into this cluster, with their lag", Args: cli.Args(cobra.NoArgs),
		Long: `list shows each volume that follows a source. LAG is the age of the source's snapshot in the last
complete round, or that of the mirror before the first one. It grows if 'eggs mirror run' is
not running, whatever the state is:

  new        no round has finished yet
  copying    a round has begun
  following  the last round was complete
  partial    the last round left out files that the source could not read
  failing    the last attempt failed
  starting   'eggs mirror follow' was interrupted: repeat it
  promoting  'eggs mirror promote' was interrupted: repeat it

The reasons of failures and the files that were left out are shown below the table.

` + cli.ExitCodes,
		Example: "  eggs mirror list\n  eggs mirror list -o json",
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, _ []string) error {
			rows, err := listMirrors(ctx, c)
			switch {
			case err != nil:
				return err
			case o.JSON():
				return cli.PrintJSON(rows)
			case len(rows) == 0:
				o.Say("no volume follows a source")
				return nil
			}
			return printMirrors(cli.Stdout, rows)
		}),
	}
}

func listMirrors(ctx context.Context, c *client.Client) ([]mirrorRow, error) {
	rows := []mirrorRow{}
	mirrors, err := mirrors.List(ctx, c)
	if err != nil || len(mirrors) == 0 {
		return rows, err
	}
	volumes, err := c.Volumes(ctx)
	if err != nil {
		return nil, err
	}
	paths := map[uint64]string{}
	for _, v := range volumes {
		paths[uint64(v.ID)] = v.Path
	}
	for _, m := range mirrors {
		rows = append(rows, mirrorRowOf(m, paths[m.Volume]))
	}
	slices.SortFunc(rows, func(a, b mirrorRow) int { return strings.Compare(a.Path, b.Path) })
	return rows, nil
}

func printMirrors(out io.Writer, rows []mirrorRow) error {
	seconds := func(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
	w := cli.NewTable(out, "LAG\tMAX-LAG\tSTATE\tSOURCE\tVOLUME")
	for _, r := range rows {
		lag := display.Age(seconds(r.Lag))
		if r.Lagging {
			lag += " (too high)"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", lag, display.Duration(seconds(r.MaxLag)), r.State, cli.Quoted(r.Source),
			cli.Printed(r.Path))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, r := range rows {
		if r.Error != "" {
			fmt.Fprintf(out, "%s: the last attempt failed: %s\n", cli.Quoted(r.Path), display.Line(r.Error))
		}
		if r.FullWalk != "" {
			fmt.Fprintf(out, "%s: the last round listed all files: %s\n", cli.Quoted(r.Path), display.Line(r.FullWalk))
		}
		printNotCopied(out, r.Failed)
	}
	return nil
}

func printNotCopied(out io.Writer, files []cli.PathField) {
	for _, f := range files {
		fmt.Fprintf(out, "%s: old or missing, because the source could not read it\n", cli.Quoted(f.Path))
	}
}
