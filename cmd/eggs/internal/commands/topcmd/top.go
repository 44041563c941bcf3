// Package topcmd is the command "eggs top", which shows the load of a cluster or a mount.
package topcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/ranking"
	"eggsfs/internal/backoff"
	"eggsfs/internal/settings/unitflag"
)

func Command(o *cli.Options) *cobra.Command {
	var mount, by string
	var every time.Duration
	cmd := &cobra.Command{
		Use: "top", Short: "show live activity, and which job or user causes it", Args: cli.Args(cobra.NoArgs),
		Long: `top shows each node's metadata requests per second, their p99 latency, and its block
throughput, followed by any disks that are much slower than the others. On a terminal
it refreshes until Ctrl-C.

With --by job, user, client or volume it shows who causes the load, the heaviest first. That
needs the cluster key. A job is a Slurm job, a pod, a systemd unit or an S3 account; other
processes have a row for each user and program. "python +2" is the heaviest of three.

  OPS/s        requests of the kernel to mounts, and metadata requests of other clients
  READ/s       bytes of files, without what the kernel reads from a cache by itself
  IN FLIGHT    the mean number of operations in progress
  REQUESTS/s   metadata requests that reach the nodes, as these count them
  (others)     what is beyond a client's 16 heaviest rows, or has no known volume

Clients report every 5 s, and are not verified. The volume / is all that is in no volume.

With --mount it shows the FUSE operations of a mount that was started with --metrics.

` + cli.ExitCodes,
		Example: `  eggs top --by job
  eggs top --by user -o json | jq -c . >> load.jsonl`,
		RunE: func(cmd *cobra.Command, a []string) error {
			if every < 100*time.Millisecond {
				return cli.Usage(fmt.Errorf("--every %v: must be at least 100ms", every))
			}
			if cmd.Flags().Changed("by") && loadColumns[ranking.By(by)] == "" {
				return cli.Usage(fmt.Errorf("--by %q: must be job, user, client or volume", by))
			}
			if by != "" && mount != "" {
				return cli.Usage(errors.New("--by shows all clients, and cannot be used with --mount"))
			}
			if mount != "" {
				sample := func(ctx context.Context) (*mountSample, error) { return sampleMount(ctx, mount) }
				return follow(cmd.Context(), o, every, sample, mountReportOf)
			}
			return cli.ClientCommand(func(ctx context.Context, c *client.Client, _ []string) error {
				if by != "" {
					return followLoad(ctx, o, c, ranking.By(by), every)
				}
				return follow(ctx, o, every, c.ClusterStatus, topOf)
			}).ConnectedBy(o.OpenFailFast)(cmd, a)
		},
	}
	cmd.Flags().Var((*cli.TargetFlag)(&mount), "mount", "the mount's --metrics address, HOST:PORT")
	cmd.Flags().StringVar(&by, "by", "", "rank the load by job, user, client or volume")
	unitflag.Duration(cmd.Flags(), &every, "every", 2*time.Second, "sampling interval")
	return cmd
}

// printer is a report that can be printed as a table.
type printer interface{ print(out io.Writer) error }

// clearScreen has a terminal begin at the top again.
const clearScreen = "\033[H\033[J"

// follow samples periodically and reports each interval: until interrupted on a terminal, otherwise once.
func follow[T any, R printer](
	ctx context.Context, o *cli.Options, every time.Duration, sample func(context.Context) (T, error),
	between func(T, T) R,
) error {
	live := !o.JSON() && term.IsTerminal(int(os.Stdout.Fd()))
	before, err := sample(ctx)
	if err != nil {
		return err
	}
	for backoff.Sleep(ctx, every) {
		after, err := sample(ctx)
		var out bytes.Buffer
		switch {
		case err != nil && ctx.Err() != nil:
			return nil
		case err != nil && !live:
			return err
		case err != nil: // keep running: top is most useful during an outage
			fmt.Fprintln(&out, cli.UserMessage(err))
		case o.JSON():
			return cli.PrintJSON(between(before, after))
		default:
			if err := between(before, after).print(&out); err != nil {
				return err
			}
			before = after
		}
		if live {
			fmt.Fprint(cli.Stdout.Exact(), clearScreen)
		}
		if _, err := cli.Stdout.Write(out.Bytes()); err != nil || !live {
			return err
		}
	}
	return nil
}

// brief returns a duration with three digits or so, and "-" for none.
func brief(seconds float64) string {
	d := time.Duration(seconds * float64(time.Second))
	switch {
	case d <= 0:
		return "-"
	case d < time.Millisecond:
		return d.Round(time.Microsecond).String()
	case d < time.Second:
		return d.Round(100 * time.Microsecond).String()
	}
	return d.Round(10 * time.Millisecond).String()
}
