// Package storecmd is the command "eggs store", which copies snapshots to an object store and restores them.
package storecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/storecopy"
	"eggsfs/internal/maintenance/storecopy/rclone"
	"eggsfs/internal/spill"
)

// ExitRefused is the exit code for a storecopy.Refusal.
const ExitRefused = 3

const storeExitCodes = `Exit codes: 0 ok, 1 failure, 2 usage, 3 refused until an operator decides,
6 done, except for the paths that are listed.`

func Command(o *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use: "store", Short: "keep, verify and restore a copy in an object store", Args: cli.Args(cobra.NoArgs),
		Long: `These commands keep a copy of a directory tree in an object store, with a manifest of names,
checksums and attributes. eggs-rclone calls them with the settings of a job.

STORE is REMOTE:BUCKET/PREFIX as for rclone, or an absolute path. They need rclone 1.60 or
newer, which reads its own settings, and 512 MiB for temporary files.

` + storeExitCodes,
	}
	cmd.AddCommand(storeCopyCommand(o), storeStatusCommand(o), storeVerifyCommand(o), storeRestoreCommand(o))
	for _, sub := range cmd.Commands() {
		run := sub.RunE
		sub.Long += "\n\n" + storeExitCodes
		sub.RunE = func(cmd *cobra.Command, a []string) error { return storeError(cmd.Context(), run(cmd, a)) }
	}
	return cmd
}

// storeError gives an error its exit code, which is that of eggs-rclone.
func storeError(ctx context.Context, err error) error {
	switch {
	case err == nil || cli.IsUsage(err) || errors.As(err, new(cli.PartlyError)):
		return err
	case ctx.Err() != nil:
		return errors.New("interrupted")
	}
	fmt.Fprintln(display.Stderr, "eggs:", cli.UserMessage(err))
	if errors.As(err, new(storecopy.Refusal)) {
		return cli.ExitWith(ExitRefused)
	}
	return cli.ExitWith(cli.ExitFailure)
}

// storeTempPrefix begins the name of a run's temporary directory.
const storeTempPrefix = "eggs-store-"

// withStore runs work on a store, and shows its progress. Its temporary files are below cfg.Temp, or $TMPDIR.
func withStore(ctx context.Context, o *cli.Options, cfg rclone.Config, work func(storecopy.Options) error) error {
	if !regexp.MustCompile(`^/.|^([^-].*)?:.`).MatchString(cfg.Remote) {
		return cli.Usage(fmt.Errorf("%s is neither REMOTE:BUCKET/PREFIX nor an absolute path", cli.Quoted(cfg.Remote)))
	}
	temp, err := os.MkdirTemp(cfg.Temp, storeTempPrefix)
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	if cfg.Temp, err = filepath.Abs(temp); err != nil {
		return err
	}
	store, err := rclone.New(ctx, cfg)
	if err != nil {
		return err
	}
	p := &storecopy.Progress{}
	stop := cli.LogProgress(ctx, o, func(took time.Duration) string { return storeProgressLine(p, took) })
	defer stop()
	return work(storecopy.Options{
		Store: store, Spill: spill.Config{Path: temp}, Progress: p,
		Problem: func(p string, err error) { printStoreProblem(o, p, err) },
	})
}

func storeProgressLine(p *storecopy.Progress, took time.Duration) string {
	line := display.Age(took) + ": " + p.Phase()
	if done, total := p.Done.Load(), p.Total.Load(); total > 0 {
		line += fmt.Sprintf(", %d of %d paths", done, total)
	} else if done > 0 {
		line += ", " + display.Count(done, "path")
	}
	if bytes := p.Bytes.Load(); bytes > 0 {
		line += ", " + humanize.IBytes(uint64(bytes))
	}
	return line
}

// printStoreProblem leaves errors to stdout, which keeps the first.
func printStoreProblem(o *cli.Options, p string, err error) {
	if o.JSON() {
		_ = cli.PrintJSONLine(struct {
			cli.PathField
			Problem string `json:"problem"`
		}{cli.FieldOf(p), err.Error()})
		return
	}
	fmt.Fprintf(cli.Stdout, "%s: %s\n", cli.PathLabel(p, false), display.Line(err.Error()))
}
