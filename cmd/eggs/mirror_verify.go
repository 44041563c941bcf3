package main

import (
	"context"
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/mirror"
)

// mirrorDifferenceRow is a line of `eggs mirror verify`.
type mirrorDifferenceRow struct {
	pathField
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

func mirrorVerifyCommand(o *options) *cobra.Command {
	var keyFile string
	cmd := &cobra.Command{
		Use: "verify VOLUME --source-key-file FILE", Short: "compare a replica with its source",
		Args: args(cobra.ExactArgs(1)),
		Long: `verify compares the two snapshots of the last round: names, attributes, ACLs, hard links, holes,
and the stored checksums of the contents. It reads one page of the replica's blocks to see that
they exist, and asks the source which files it has lost. It changes no file, and
'eggs mirror run' may go on meanwhile. It prints a line for each difference, and fails with exit
code 1 if there is one. With -o json each line is an object, and the last one has the totals.
After a difference, the status warns until verify finds none.

` + exitCodes,
		Example: "  eggs mirror verify /dr/ann --source-key-file ann.key",
		RunE: withClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			return o.verifyMirror(ctx, c, a[0], keyFile)
		}),
	}
	addSourceKeyFlag(cmd, &keyFile)
	return cmd
}

func (o *options) verifyMirror(ctx context.Context, c *client.Client, p, keyFile string) error {
	m, err := mirrorAt(ctx, c, p)
	if err != nil {
		return err
	}
	source, err := o.openSource(ctx, m, keyFile)
	if err != nil {
		return mirrorError(p, err)
	}
	defer source.Close()
	stop := logProgress(ctx, o, func(took time.Duration) string {
		return quoted(p) + ": comparing for " + display.Age(took)
	})
	cfg := mirror.Config{Source: source, Replica: c, Volume: eggs.InodeID(m.Volume)}
	r, err := mirror.Verify(ctx, cfg, func(d mirror.Difference) { o.printMirrorDifference(replicaPath(p, d.Path), d) })
	stop()
	if err != nil {
		return mirrorError(p, err)
	}
	if err := r.Record(ctx, cfg); err != nil {
		o.say("the result could not be recorded for the status: %s", userMessage(err))
	}
	asOf := timeUnlessZero(r.Time)
	if o.json() {
		err = printJSONLine(mirrorVerifyRow{r.Base, asOf, r.Dirs, r.Files, r.Bytes, r.Differences})
	}
	if r.Differences > 0 {
		return fmt.Errorf("%s: %s from the source as of %s. Unless the source cannot read these files, "+
			"'eggs mirror run --resync' corrects them. For lost files see docs/runbook/lost-files.md", quoted(p),
			display.Count(r.Differences, "difference"), formatSeconds(asOf))
	}
	o.say("%s: equal to the source as of %s: %s, %s", quoted(p), formatSeconds(asOf), display.Count(r.Files, "file"),
		humanize.IBytes(uint64(r.Bytes)))
	return err
}

// printMirrorDifference leaves errors to stdout, which keeps the first.
func (o *options) printMirrorDifference(p string, d mirror.Difference) {
	if o.json() {
		_ = printJSONLine(mirrorDifferenceRow{fieldOf(p), d.Property, d.Source, d.Replica, d.Unreadable})
		return
	}
	text := fmt.Sprintf("%s: %s at the source, %s at the replica", d.Property, d.Source, d.Replica)
	if d.Unreadable {
		text += " (the source could not read the file)"
	}
	fmt.Fprintf(stdout, "%s: %s\n", quoted(p), display.Line(text))
}
