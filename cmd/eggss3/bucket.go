package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"text/tabwriter"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"github.com/versity/versitygw/s3err"

	"eggsfs/client"
	"eggsfs/cmd/eggss3/gateway"
	"eggsfs/internal/display"
)

func bucketCommand(s *settings) *cobra.Command {
	cmd := &cobra.Command{
		Use: "bucket", Short: "list buckets and change their owners", Args: args(cobra.NoArgs),
		Long: `Every directory in --dir with a valid S3 bucket name is a bucket: 3 to 63 lower-case letters,
digits, dots and dashes. A bucket created through S3 belongs to the account that created it. One
created on a mount has no owner: only accounts with --user or --admin can use it then.

` + exitCodes,
	}
	cmd.PersistentFlags().StringVarP(&s.output, "output", "o", "table", "table or json")
	cmd.AddCommand(bucketListCommand(s), bucketChownCommand(s))
	return cmd
}

func bucketListCommand(s *settings) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "list buckets, their owners and how long they keep versions", Args: args(cobra.NoArgs),
		Long: `RETENTION is the snapshot policy of the bucket's directory: how long noncurrent versions stay.
With until-deleted they stay until a client or a lifecycle rule deletes them.
A budget for old versions (the policy history) can shorten any other retention. It is named on
standard error, and in JSON as budget_bytes. So is a bucket policy's variable or unsupported
condition key, which an earlier release has accepted: in JSON as unsupported_in_policy. So are
the grantees of READ in an ACL, who can list the bucket but not read its objects: read_grantees.

` + exitCodes,
		RunE: withClient(s, func(ctx context.Context, c *client.Client, _ []string) error {
			rows, err := gateway.DescribeBuckets(ctx, gateway.New(c, s.dir, s.log))
			if err != nil {
				return plain(err)
			}
			if s.output == "json" {
				return printJSON(rows)
			}
			w := tabwriter.NewWriter(display.NewWriter(os.Stdout), 0, 1, 2, ' ', 0)
			fmt.Fprintln(w, "BUCKET\tOWNER\tVERSIONING\tRETENTION")
			for _, r := range rows {
				fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", r.Name, cmp.Or(r.Owner, "-"), cmp.Or(r.Versioning, "-"),
					r.Retention)
			}
			err = w.Flush()
			for _, r := range rows {
				if r.BudgetBytes != 0 {
					fmt.Fprintf(display.Stderr, "%s: a budget of %s for old versions can shorten the retention\n",
						r.Name, humanize.IBytes(uint64(r.BudgetBytes)))
				}
				if r.UnsupportedInPolicy != "" {
					fmt.Fprintf(display.Stderr, "%s: the bucket policy may not apply as it is written: "+
						"the gateway does not support %s\n", r.Name, r.UnsupportedInPolicy)
				}
				if len(r.ReadGrantees) > 0 {
					fmt.Fprintf(display.Stderr, "%s: the ACL grants READ to %s, which lists objects but reads none; "+
						"a bucket policy can allow that\n", r.Name, strings.Join(r.ReadGrantees, ", "))
				}
			}
			return err
		}),
	}
}

// plain converts an S3 error, whose text is XML, into a message.
func plain(err error) error {
	if e, ok := errors.AsType[s3err.APIError](err); ok {
		return errors.New(e.Description)
	}
	return err
}
