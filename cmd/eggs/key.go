package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"eggsfs/client"
)

func keyCommand(o *options) *cobra.Command {
	cmd := &cobra.Command{
		Use: "key", Short: "make and revoke keys with less power than the cluster's, and replace that one",
		Args: args(cobra.NoArgs),
		Long: `The cluster's own key may do everything. The keys that it makes are for mounts and
programs, on machines that need no more: a client uses files, a reader only reads them.
Neither changes the cluster. Give their file as --key-file, or as EGGS_KEY_FILE.

` + exitCodes,
	}
	cmd.AddCommand(keyMakeCommand(o), keyListCommand(o), keyRevokeCommand(o), keyRotateCommand(o))
	return cmd
}

func keyMakeCommand(o *options) *cobra.Command {
	var role, file string
	cmd := &cobra.Command{
		Use: "make NAME", Short: "make a key file for a mount or a program", Args: args(cobra.ExactArgs(1)),
		Long: `make writes a new key file, which only you can read. Name the key after the machine or
program that will have it, so that you know which one to revoke.

  client   uses files as a mount does: reads, writes, removes, undeletes
  reader   reads files and lists directories

` + exitCodes,
		Example: "  eggs key make --role reader ci -o ci.key\n  eggs --key-file ci.key ls /",
		RunE: func(cmd *cobra.Command, a []string) error {
			if role != "client" && role != "reader" {
				return usageError{fmt.Errorf("--role %s: must be client or reader", role)}
			}
			if file == "json" || file == "table" || file == "-" {
				return usageError{fmt.Errorf("-o %s: this verb takes the path of the new key file, as ./%[1]s", file)}
			}
			return withClient(o, func(ctx context.Context, c *client.Client, a []string) error {
				to := cmp.Or(file, a[0]+".key")
				k, err := c.MakeKey(ctx, role, a[0], to)
				if err == nil {
					o.say("key %s of role %s is in %s; copy it to the machine that needs it", k.Name, k.Role, to)
				}
				return err
			})(cmd, a)
		},
	}
	cmd.Flags().StringVar(&role, "role", "", "client or reader")
	cmd.Flags().StringVarP(&file, "output", "o", "", "the new file (default NAME.key)")
	return cmd
}

// keyRow is a line of `eggs key list`.
type keyRow struct {
	Name    string `json:"name"`
	Role    string `json:"role"`
	ID      string `json:"id"`
	Made    string `json:"made"`
	Revoked string `json:"revoked,omitempty"`
	State   string `json:"state"`
}

func keyListCommand(o *options) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "the keys that were made, and whether nodes accept them", Args: args(cobra.NoArgs),
		Long: `list shows the client and reader keys, each with its state:

  valid      nodes accept it
  expiring   not renewed yet: use it once before 'eggs key rotate --finish'
  expired    it was not renewed during a rotation: revoke it, and make another
  revoked    nodes refuse it
  unknown    made by an earlier release, and a rotation since may have ended it

` + exitCodes,
		RunE: withClient(o, func(ctx context.Context, c *client.Client, _ []string) error {
			keys, err := c.Keys(ctx)
			if err != nil {
				return err
			}
			slices.SortFunc(keys, func(x, y client.KeyInfo) int {
				return cmp.Or(cmp.Compare(x.Name, y.Name), cmp.Compare(x.Made, y.Made))
			})
			rows := []keyRow{}
			for _, k := range keys {
				r := keyRow{k.Name, k.Role, k.ID, k.Made.String(), "", string(k.State)}
				if k.Revoked != 0 {
					r.Revoked = k.Revoked.String()
				}
				rows = append(rows, r)
			}
			if o.json() {
				return printJSON(rows)
			}
			w := tabwriter.NewWriter(stdout, 0, 1, 2, ' ', 0)
			fmt.Fprintln(w, "NAME\tROLE\tID\tMADE\tREVOKED\tSTATE")
			const layout = "2006-01-02 15:04:05"
			for i, r := range rows {
				if r.Revoked != "" {
					r.Revoked = keys[i].Revoked.Std().Format(layout)
				}
				r.Made = keys[i].Made.Std().Format(layout)
				fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", r.Name, r.Role, r.ID, r.Made,
					cmp.Or(r.Revoked, "-"), r.State)
			}
			return w.Flush()
		}),
	}
}

func keyRevokeCommand(o *options) *cobra.Command {
	return &cobra.Command{
		Use: "revoke NAME", Short: "have all nodes refuse a key, for ever", Args: args(cobra.ExactArgs(1)),
		Long: `revoke has all nodes refuse a key, named by its name or its id, and ends its connections
within seconds. A new key may have the name then.

` + exitCodes,
		RunE: withClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			err := c.RevokeKey(ctx, a[0])
			if err == nil {
				o.say("key %s is revoked", a[0])
			}
			return err
		}),
	}
}
