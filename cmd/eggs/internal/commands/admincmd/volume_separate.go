package admincmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/space"
	"eggsfs/internal/maintenance/treewalk"
)

func volumeSeparateCommand(o *cli.Options) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use: "separate PATH", Short: "free a volume of the data that has moved out", Args: cli.Args(cobra.ExactArgs(1)),
		Long: `A copy outside a volume may share the blocks of a file in it. These still count in the
volume's STORED after the file is deleted and collected. That happens with clones of claims,
and with copies that were made without the limit stored, or by release 0.3.

separate counts such blocks where their copies are from now on. That can take another volume
over its limit. It changes no file, and neither needs nor frees disk space. Blocks that a file
of the volume uses stay with it, even if that file is deleted: run 'eggs gc --now PATH' first.

--dry-run also lists the copies, for which it reads all directories of the cluster.

` + cli.ExitCodes,
		Example: "  eggs volume separate --dry-run /team\n  eggs volume separate /team",
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			volume, err := cli.VolumeAt(ctx, c, a[0])
			if err != nil {
				return err
			}
			r, err := separate(ctx, c, volume, dryRun)
			if err != nil {
				return cli.ErrorAt(a[0], err)
			}
			if o.JSON() {
				return cli.PrintJSON(r)
			}
			r.print(o, a[0])
			return nil
		}),
	}
	cli.AddDryRunFlag(cmd.Flags(), &dryRun, "list the copies and the amounts, and change nothing")
	return cmd
}

// separation is the result of `eggs volume separate`.
type separation struct {
	DryRun bool `json:"dry_run"`
	space.Tally
	To     []movedCharge `json:"to"`
	Copies []sharingCopy `json:"copies,omitempty"` // of a dry run
}

// movedCharge is what another volume takes over. The path is "/" for what is in no volume.
type movedCharge struct {
	cli.PathField
	space.Tally
}

type sharingCopy struct {
	cli.PathField
	Past bool `json:"past"` // a deleted file or an old version
}

func separate(ctx context.Context, c *client.Client, volume eggs.InodeID, dryRun bool) (*separation, error) {
	volumes, err := c.Volumes(ctx)
	if err != nil {
		return nil, err
	}
	paths := map[eggs.InodeID]string{0: "/"}
	for _, v := range volumes {
		paths[v.ID] = v.Path
	}
	run := space.Separate
	if dryRun {
		run = space.FindStranded
	}
	found, err := run(ctx, c, volume)
	if err != nil {
		return nil, err
	}
	r := &separation{DryRun: dryRun, Tally: found.Tally, To: []movedCharge{}}
	for _, heir := range slices.Sorted(maps.Keys(found.ByHeir)) {
		r.To = append(r.To, movedCharge{cli.FieldOf(cmp.Or(paths[heir], heir.String())), found.ByHeir[heir]})
	}
	if !dryRun || found.Files == 0 {
		return r, nil
	}
	w := treewalk.Walker{Client: c, Snapshots: true, Visit: func(e treewalk.Entry) error {
		if _, shares := slices.BinarySearch(found.Users, e.ID); shares {
			r.Copies = append(r.Copies, sharingCopy{cli.FieldOf(e.Path), e.Snapshot})
		}
		return nil
	}}
	return r, w.Below(ctx, eggs.Root, "/")
}

func (r *separation) print(o *cli.Options, volume string) {
	for _, x := range r.Copies {
		if x.Past {
			fmt.Fprintln(cli.Stdout, cli.Printed(x.Path), "(old version)")
		} else {
			fmt.Fprintln(cli.Stdout, cli.Printed(x.Path))
		}
	}
	if r.Files == 0 {
		o.Say("%s stores no collected file that only copies outside it use", cli.Quoted(volume))
	}
	verb := "now count"
	if r.DryRun {
		verb = "would count"
	}
	for _, to := range r.To {
		place := "volume " + cli.Quoted(to.Path)
		if to.Path == "/" {
			place = "no volume"
		}
		o.Say("%s %s in %s, instead of %s", inspect.TallyText(to.Tally, "collected file"), verb, place,
			cli.Quoted(volume))
	}
}
