package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/versity/versitygw/s3err"

	"eggsfs/client"
	"eggsfs/cmd/eggss3/gateway"
	"eggsfs/eggs"
	"eggsfs/internal/display"
)

func bucketChownCommand(s *settings) *cobra.Command {
	var none bool
	cmd := &cobra.Command{
		Use: "chown {ACCESSKEY | --none} BUCKET", Short: "change the owner of a bucket",
		Args: args(func(cmd *cobra.Command, a []string) error {
			if none {
				return cobra.ExactArgs(1)(cmd, a)
			}
			return cobra.ExactArgs(2)(cmd, a)
		}),
		Long: `chown assigns a bucket to an account, and revokes the access that its ACL and policy granted
to others. The files in the bucket keep their POSIX owners.

The directory gets the account's uid and gid, but a user's directory stays as it is if the
account has that user's uid, or was added without --uid. A group that has more rights to a
team's directory than others keeps it.

--none removes the owner, the ACL and the policy, and leaves the directory as it is. The
permissions of its files then decide for all accounts with --user. It names the other accounts,
which lose their access. It refuses a bucket with lifecycle rules.

` + exitCodes,
		RunE: withClient(s, func(ctx context.Context, c *client.Client, a []string) (err error) {
			g, bucket := gateway.New(c, s.dir, s.log), a[len(a)-1]
			if none {
				err = disownBucket(ctx, g, bucket)
			} else {
				err = giveBucket(ctx, g, bucket, a[0])
			}
			if errors.Is(err, s3err.GetAPIError(s3err.ErrNoSuchBucket)) {
				return fmt.Errorf("bucket %s: %w", bucket, eggs.NotExist)
			}
			return plain(err)
		}),
	}
	cmd.Flags().BoolVar(&none, "none", false, "leave the bucket without an owner")
	return cmd
}

func giveBucket(ctx context.Context, g *gateway.Gateway, bucket, access string) error {
	if _, err := g.Users().Get(ctx, access); err != nil {
		return noAccount(access, err)
	}
	t, err := g.GiveBucket(ctx, bucket, access)
	losesUser := t.FromUID != 0 && t.FromUID != t.UID
	losesGroup := t.FromGID != 0 && t.FromGID != t.GID
	if err == nil && (losesUser || losesGroup) {
		fmt.Fprintf(display.Stderr, "the directory %s belongs to %d:%d now, and no longer to %d:%d\n", bucket,
			t.UID, t.GID, t.FromUID, t.FromGID)
	}
	return err
}

func disownBucket(ctx context.Context, g *gateway.Gateway, bucket string) error {
	losers, err := g.DisownBucket(ctx, bucket)
	if len(losers) > 0 {
		fmt.Fprintf(display.Stderr, "these have lost their access to %s: %s\n", bucket, strings.Join(losers, ", "))
	}
	return err
}
