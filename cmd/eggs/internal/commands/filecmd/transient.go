package filecmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/display"
)

func transientCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use: "transient-files", Short: "list files under construction or being destroyed", Args: cli.Args(cobra.NoArgs),
		Long: `transient-files lists files that have no name yet, or no longer have one, each with its
intended name and its deadline. The garbage collector destroys a file after its deadline.

` + cli.ExitCodes,
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, _ []string) error {
			files := []transientItem{}
			if err := eachTransient(ctx, c, func(f transientItem) { files = append(files, f) }); err != nil {
				return err
			}
			if o.JSON() {
				return cli.PrintJSON(files)
			}
			for _, f := range files {
				fmt.Fprintf(cli.Stdout, "%s  %12d bytes  until %s  %s/%s\n", f.ID, f.Size,
					f.Deadline.Format(time.RFC3339), f.Dir, cli.Quoted(f.Name))
			}
			o.Say("%s", display.Count(len(files), "transient file"))
			return nil
		}),
	}
}

type transientItem struct {
	ID       string    `json:"id"`
	Shard    int       `json:"shard"`
	Dir      string    `json:"dir"`
	Name     string    `json:"name"`
	Bytes    []byte    `json:"name_base64,omitempty"` // the exact name, if it is not UTF-8
	Size     int64     `json:"size"`
	Deadline time.Time `json:"deadline"`
	Expired  bool      `json:"expired"`
}

// eachTransient calls visit with each transient file of the cluster.
func eachTransient(ctx context.Context, c *client.Client, visit func(transientItem)) error {
	for s, after := 0, eggs.InodeID(0); s < eggs.Shards; {
		files, _, end, err := c.ListTransient(ctx, eggs.ShardID(s), after, 1000, false)
		if err != nil {
			return err
		}
		for _, f := range files {
			after = f.ID
			visit(transientItem{
				ID: f.ID.String(), Shard: s, Dir: f.Dir.String(), Name: f.Name,
				Bytes: cli.UnlessUTF8(f.Name), Size: f.Size, Deadline: f.Deadline.Std().UTC(), Expired: f.Expired,
			})
		}
		if end {
			s, after = s+1, 0
		} else if len(files) == 0 {
			return errors.New("a shard answered an empty page that is not the last")
		}
	}
	return nil
}
