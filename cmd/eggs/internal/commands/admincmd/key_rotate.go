package admincmd

import (
	"context"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/client/keys"
)

// rotation is what `eggs key rotate` prints as JSON.
type rotation struct {
	Old      string `json:"old"`
	New      string `json:"new"`
	File     string `json:"file"`
	Nodes    int    `json:"nodes"`
	Finished bool   `json:"finished"`
}

func keyRotateCommand(o *cli.Options) *cobra.Command {
	var finish bool
	cmd := &cobra.Command{
		Use: "rotate", Short: "rotate the cluster key without downtime", Args: cli.Args(cobra.NoArgs),
		Long: `rotate generates a new cluster key, distributes it to the nodes one at a time, and writes
it to your key file. Mounts and programs keep working with the old key. Copy your key file
to every place that needs the cluster key, then run --finish to invalidate the old one.

It can be interrupted at any time, and resumes when run again. The old key stays valid while
a node is unreachable or cannot write its key file. With a copy of the key file from a
rotation that was finished elsewhere, rotate starts a new rotation.

` + cli.ExitCodes,
		Example: "  eggs key rotate\n  eggs key rotate --finish",
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, _ []string) error {
			before, err := client.ReadKeyFile(o.KeyFile)
			if err != nil {
				return err
			}
			r, err := keys.Rotate(ctx, c, finish)
			switch {
			case err != nil:
				return err
			case o.JSON():
				return cli.PrintJSON(rotation(r))
			case finish && !before.Rotating:
				o.Say("nothing changed: the rotation from key %s to %s was already finished", r.Old, r.New)
			case finish:
				o.Say("every node refuses the old key %s; %s has the new one, %s", r.Old, r.File, r.New)
			case before.ID == r.New:
				o.Say("no key was made: the rotation from key %s to %s was under way, and every node accepts both\n"+
					"'eggs key rotate --finish' ends the old one; to replace %[2]s too, rotate again after that",
					r.Old, r.New)
			default:
				o.Say("every node has the new key %s, and still accepts %s\ncopy %s to where the cluster's key is "+
					"needed; then 'eggs key rotate --finish' ends the old one", r.New, r.Old, r.File)
			}
			return nil
		}),
	}
	cmd.Flags().BoolVar(&finish, "finish", false, "invalidate the old key on all nodes")
	return cmd
}
