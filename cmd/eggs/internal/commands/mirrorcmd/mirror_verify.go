package mirrorcmd

import (
	"context"
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/mirror"
)

// mirrorDifferenceRow is a line of `eggs mirror verify`.
type mirrorDifferenceRow struct {
	cli.PathField
	Property   string `json:"property"`
	Source     string `json:"source"`
	Replica    string `json:"replica"`
	Unreadable bool   `json:"unreadable,omitempty"`
}

// mirrorVerifyRow is its last line.
type mirrorVerifyRow struct {
	Snapshot    string     `json:"snapshot"`
	AsOf        *time.Time `json:"as_of"`
	Directories int64      `json:"directories"`
	Files       int64      `json:"files"`
	Bytes       int64      `json:"bytes"`
	Differences int64      `json:"differences"`
}

func mirrorVerifyCommand(o *cli.Options) *cobra.Command {
	var keyFile string
	cmd := &cobra.Command{
		Use: "verify VOLUME --source-key-file FILE", Short: "compare a replica with its source",
		Args: cli.Args(cobra.ExactArgs(1)),
		Long: `verify compares the two snapshots of the last round: names, attributes, ACLs, hard links, holes,
and the stored checksums of the contents. It reads one page of the replica's blocks to see that
they exist, and asks the source which files it has lost. It changes no file, and
'eggs mirror run' may go on meanwhile. It prints a line for each difference, and fails with exit
code 1 if there is one. With -o json each line is an object, and the last one has the totals.
After a difference, the status warns until verify finds none.

` + cli.ExitCodes,
		Example: "  eggs mirror verify /dr/ann --source-key-file ann.key",
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			return verifyMirror(ctx, o, c, a[0], keyFile)
		}),
	}
	addSourceKeyFlag(cmd, &keyFile)
	return cmd
}

func verifyMirror(ctx context.Context, o *cli.Options, c *client.Client, p, keyFile string) error {
	m, err := mirrorAt(ctx, c, p)
	if err != nil {
		return err
	}
	source, err := openSource(ctx, o, m, keyFile)
	if err != nil {
		return mirrorError(p, err)
	}
	defer source.Close()
	stop := cli.LogProgress(ctx, o, func(took time.Duration) string {
		return cli.Quoted(p) + ": comparing for " + display.Age(took)
	})
	cfg := mirror.Config{Source: source, Replica: c, Volume: eggs.InodeID(m.Volume)}
	r, err := mirror.Verify(ctx, cfg, func(d mirror.Difference) { printMirrorDifference(o, replicaPath(p, d.Path), d) })
	stop()
	if err != nil {
		return mirrorError(p, err)
	}
	if err := r.Record(ctx, cfg); err != nil {
		o.Say("the result could not be recorded for the status: %s", cli.UserMessage(err))
	}
	asOf := cli.TimeUnlessZero(r.Time)
	if o.JSON() {
		err = cli.PrintJSONLine(mirrorVerifyRow{r.Base, asOf, r.Dirs, r.Files, r.Bytes, r.Differences})
	}
	if r.Differences > 0 {
		return fmt.Errorf("%s: %s from the source as of %s. Unless the source cannot read these files, "+
			"'eggs mirror run --resync %s --source-key-file %s' corrects them. For lost files see "+
			"docs/runbook/lost-files.md", cli.Quoted(p), display.Count(r.Differences, "difference"),
			cli.FormatSeconds(asOf), display.ShellWord(p), display.ShellWord(keyFile))
	}
	o.Say("%s: equal to the source as of %s: %s, %s", cli.Quoted(p), cli.FormatSeconds(asOf),
		display.Count(r.Files, "file"),
		humanize.IBytes(uint64(r.Bytes)))
	return err
}

// printMirrorDifference leaves errors to stdout, which keeps the first.
func printMirrorDifference(o *cli.Options, p string, d mirror.Difference) {
	if o.JSON() {
		_ = cli.PrintJSONLine(mirrorDifferenceRow{cli.FieldOf(p), d.Property, d.Source, d.Replica, d.Unreadable})
		return
	}
	text := fmt.Sprintf("%s: %s at the source, %s at the replica", d.Property, d.Source, d.Replica)
	if d.Unreadable {
		text += " (the source could not read the file)"
	}
	fmt.Fprintf(cli.Stdout, "%s: %s\n", cli.Quoted(p), display.Line(text))
}
