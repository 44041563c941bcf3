package admincmd

import (
	"errors"

	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/model/auth"
)

func keyNewCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use: "new FILE", Short: "create the key for a new cluster, offline", Args: cli.Args(cobra.ExactArgs(1)),
		Long: `new writes a random cluster key to FILE, readable only by you. It contacts no node, and never
overwrites a file. Give the key to all nodes of a new cluster, and start them with
--create-cluster. To replace the key of an existing cluster, use 'eggs key rotate'.

` + cli.ExitCodes,
		Example: "  eggs key new cluster.key",
		RunE: func(_ *cobra.Command, a []string) error {
			if a[0] == "-" || a[0] == "" {
				return cli.Usage(errors.New("the key is written only to a file: give its path"))
			}
			key, err := auth.CreateKey(a[0])
			if err != nil {
				return err
			}
			if o.JSON() {
				return cli.PrintJSON(map[string]string{"id": key.ID(), "file": a[0]})
			}
			o.Say("cluster key %s is in %s; keep a copy in a safe place", key.ID(), cli.Quoted(a[0]))
			return nil
		},
	}
}
