package storecmd

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/storecopy"
	"eggsfs/internal/maintenance/storecopy/rclone"
)

func storeStatusCommand(o *cli.Options) *cobra.Command {
	var maxHours uint
	cmd := &cobra.Command{
		Use: "status STORE", Short: "show the age of a copy", Args: cli.Args(cobra.ExactArgs(1)),
		Long: `status prints the record of a copy as JSON, with the age of the last snapshot of which all files
were copied. It fails if there is none, or that is too old. It needs no cluster, and reads no
file's object.`,
		RunE: func(cmd *cobra.Command, a []string) error {
			return withStore(cmd.Context(), o, rclone.Config{Remote: a[0]}, func(s storecopy.Options) error {
				record, err := storecopy.ReadRecord(cmd.Context(), s.Store)
				if err != nil {
					return err
				}
				if record.Snapshot == nil {
					return fmt.Errorf("%s has no complete copy", s.Store)
				}
				age := time.Since(record.AgesFrom())
				err = cli.PrintJSON(struct {
					storecopy.Record
					AgeSeconds int64 `json:"age_seconds"`
				}{record, int64(age.Seconds())})
				return cmp.Or(checkStoreAge(s.Store.String(), &record, age, maxHours), err)
			})
		},
	}
	cmd.Flags().UintVar(&maxHours, "max-age-hours", 3, "fail if the last complete copy is older")
	return cmd
}

func checkStoreAge(store string, record *storecopy.Record, age time.Duration, maxHours uint) error {
	cause := ""
	if record.Behind != nil {
		cause = fmt.Sprintf(". %s could not be copied: see %s/exceptions.txt",
			display.Count(record.Exceptions, "file"), store)
	}
	switch {
	case record.Behind != nil && record.Behind.Always:
		return fmt.Errorf("%s has no complete copy%s", store, cause)
	case age.Hours() >= float64(maxHours):
		return fmt.Errorf("the copy in %s is %d minutes old; the limit is %d hours%s",
			store, int64(age.Minutes()), maxHours, cause)
	}
	return nil
}
