package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"text/tabwriter"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"github.com/versity/versitygw/s3err"

	"eggsfs/client"
	"eggsfs/cmd/eggss3/gateway"
	"eggsfs/eggs"
	"eggsfs/internal/display"
)

func bucketCommand(s *settings) *cobra.Command {
	cmd := &cobra.Command{
		Use: "bucket", Short: "list buckets and change their owners", Args: args(cobra.NoArgs),
		Long: `Every directory in --dir with a valid S3 bucket name is a bucket: 3 to 63 lower-case letters,
digits, dots and dashes. A bucket created through S3 belongs to the account that created it. One
created on a mount has no owner: only --admin accounts can use it until it is assigned to one.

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
condition key, which an earlier release has accepted: in JSON as unsupported_in_policy.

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
			}
			return err
		}),
	}
}

func bucketChownCommand(s *settings) *cobra.Command {
	return &cobra.Command{
		Use: "chown ACCESSKEY BUCKET", Short: "change the owner of a bucket", Args: args(cobra.ExactArgs(2)),
		Long: `chown assigns a bucket to an account, and revokes the access that its ACL and policy granted
to others. The files in the bucket keep their POSIX owners.

The directory gets the account's uid and gid, but a user's directory stays as it is if the
account has that user's uid, or was added without --uid. A group that has more rights to a
team's directory than others keeps it.

` + exitCodes,
		RunE: withClient(s, func(ctx context.Context, c *client.Client, a []string) error {
			g := gateway.New(c, s.dir, s.log)
			if _, err := g.Users().Get(ctx, a[0]); err != nil {
				return noAccount(a[0], err)
			}
			t, err := g.GiveBucket(ctx, a[1], a[0])
			if err == nil && (t.FromUID != 0 && t.FromUID != t.UID || t.FromGID != 0 && t.FromGID != t.GID) {
				fmt.Fprintf(display.Stderr, "the directory %s belongs to %d:%d now, and no longer to %d:%d\n", a[1],
					t.UID, t.GID, t.FromUID, t.FromGID)
			}
			if errors.Is(err, s3err.GetAPIError(s3err.ErrNoSuchBucket)) {
				return fmt.Errorf("bucket %s: %w", a[1], eggs.NotExist)
			}
			return plain(err)
		}),
	}
}

// plain converts an S3 error, whose text is XML, into a message.
func plain(err error) error {
	var e s3err.APIError
	if errors.As(err, &e) {
		return errors.New(e.Description)
	}
	return err
}
