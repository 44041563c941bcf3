package storecmd

import (
	"fmt"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/storecopy"
	"eggsfs/internal/maintenance/storecopy/rclone"
)

func storeVerifyCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use: "verify STORE", Short: "compare a copy with its manifest", Args: cli.Args(cobra.ExactArgs(1)),
		Long: `verify downloads every object, and compares its SHA-256 with the manifest. It needs no cluster.
It prints a line for each problem. A missing or damaged object is a failure, and is listed in the
store for --resync. A file that the runs could not copy gives exit code 6.`,
		Example: "  eggs store verify store:backups/data",
		RunE: func(cmd *cobra.Command, a []string) error {
			return withStore(cmd.Context(), o, rclone.Config{Remote: a[0]}, func(s storecopy.Options) error {
				report, err := storecopy.Verify(cmd.Context(), s)
				if err != nil {
					return err
				}
				err = printStoreReport(o, "verified", report)
				if damaged := report.Failures - report.InDoubt; damaged > 0 {
					advice := "'eggs-rclone --resync JOB' uploads what the source still has"
					if report.ListErr != nil {
						advice += ", once you have deleted them. They could not be marked: " + report.ListErr.Error()
					}
					return fmt.Errorf("%s has %s. %s",
						s.Store, display.Count(damaged, "missing or damaged object"), advice)
				}
				if report.InDoubt > 0 {
					return fmt.Errorf("%s of %s could not be downloaded, and may be intact: try again",
						display.Count(report.InDoubt, "object"), s.Store)
				}
				if report.ListErr != nil {
					o.Say("the result of an earlier verification may remain: %v", report.ListErr)
				}
				return err
			})
		},
	}
}

// printStoreReport returns a cli.PartlyError if the report has problems.
func printStoreReport(o *cli.Options, done string, r storecopy.Report) (err error) {
	if o.JSON() {
		err = cli.PrintJSONLine(r)
	}
	summary := fmt.Sprintf("%s the copy as of %s: %s, %s", done, cli.FormatSeconds(new(r.Snapshot.DataTime())),
		display.Count(r.Entries, "path"), humanize.IBytes(uint64(r.Bytes)))
	if problems := r.Exceptions + r.Failures; problems > 0 {
		return cli.Partly(fmt.Errorf("%s, with %s", summary, display.Count(problems, "problem")))
	}
	o.Say("%s", summary)
	return err
}
