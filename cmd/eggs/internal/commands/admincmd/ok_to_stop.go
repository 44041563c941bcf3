package admincmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/maintenance/membership"
)

func nodeOKToStopCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use: "ok-to-stop NODE…", Short: "check whether nodes can be stopped without an outage",
		Args: cli.Args(cobra.MinimumNArgs(1)),
		Long: `ok-to-stop checks whether the cluster stays available if these nodes are stopped together,
given the nodes, disks and blocks that are missing already:

  every group keeps a majority of voters that are ready;
  no file becomes unreadable, including deleted files that snapshots keep;
  files can still be written under the root's policy, if need be in fewer blocks.

It warns if too few disks of a storage class would be left: writes then fail in directories
whose policy names that class. A warning does not change the exit code.

While a node of release 0.10 is left, it also refuses if programs of 0.9 are connected,
and names them: an upgraded node turns them away, and such a mount then loses its open files.
That check needs the cluster key.

It can't tell while another node is about to restart for a replica that a bug has stopped.

It changes and reserves nothing, so ask again before each node of a rolling restart. One node of
a healthy cluster is judged by totals. Otherwise, and with -o json, which counts the degraded
files, it reads the spans of every file on these nodes: about 20 s for a million.

Exit codes: 0 ok to stop, 1 not ok, 2 usage, 3 no such node, 4 it can't tell, 5 permission.`,
		Example: "  until eggs node ok-to-stop 10.0.0.2:3447; do sleep 10; done",
		RunE: withMembers(o, func(ctx context.Context, _ *client.Client, m *membership.View, a []string) error {
			var nodes []uint64
			for _, name := range a {
				f, err := m.FindNode(name)
				if err != nil {
					return err
				}
				nodes = append(nodes, f.Id)
			}
			r, err := m.CheckStop(ctx, nodes, o.JSON())
			if err != nil {
				return err
			}
			if err := printStopReport(o, r); err != nil {
				return err
			}
			switch r.Verdict {
			case membership.Refused:
				return cli.ExitWith(cli.ExitFailure)
			case membership.Unknown:
				return cli.ExitWith(cli.ExitUnreachable)
			}
			return nil
		}),
	}
}

func printStopReport(o *cli.Options, r *membership.StopReport) error {
	if o.JSON() {
		return cli.PrintJSON(r)
	}
	if o.Quiet {
		return nil
	}
	for _, c := range r.Checks {
		fmt.Fprintf(cli.Stdout, "%-8s  %-7s  %s\n", c.Name, c.Verdict, c.Detail)
	}
	for _, text := range r.Warnings {
		fmt.Fprintln(cli.Stdout, "warning:", text)
	}
	_, err := fmt.Fprintln(cli.Stdout, map[membership.Verdict]string{
		membership.OK:      "ok to stop",
		membership.Unknown: "can't tell: do not stop yet",
		membership.Refused: "NOT ok to stop",
	}[r.Verdict])
	return err
}
