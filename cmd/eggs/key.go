package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/client"
)

func keyCommand(o *options) *cobra.Command {
	cmd := &cobra.Command{
		Use: "key", Short: "create and revoke restricted keys, and rotate the cluster key",
		Args: args(cobra.NoArgs),
		Long: `The cluster key has full access. Restricted keys are for mounts and programs that need
less: a client key reads and writes files, a reader key only reads them. Neither can
administer the cluster. Pass the key file with --key-file or EGGS_KEY_FILE.

` + exitCodes,
	}
	cmd.AddCommand(keyMakeCommand(o), keyListCommand(o), keyRevokeCommand(o), keyRotateCommand(o))
	return cmd
}

func keyMakeCommand(o *options) *cobra.Command {
	var role, file string
	cmd := &cobra.Command{
		Use: "make NAME", Short: "create a key file for a mount or a program", Args: args(cobra.ExactArgs(1)),
		Long: `make writes a new key file, readable only by you. Name the key after the machine or
program that will use it, so that you know which one to revoke.

  client   reads, writes, removes and undeletes files
  reader   reads files and lists directories

` + exitCodes,
		Example: "  eggs key make --role reader ci -o ci.key\n  eggs --key-file ci.key ls /",
		RunE: func(cmd *cobra.Command, a []string) error {
			if role != "client" && role != "reader" {
				return usageError{fmt.Errorf("--role %s: must be client or reader", role)}
			}
			if file == "json" || file == "table" || file == "-" {
				return usageError{fmt.Errorf("-o %s: this command takes the path of the new key file, as ./%[1]s",
					file)}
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
	cmd.Flags().StringVarP(&file, "output", "o", "", "output file (default NAME.key)")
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
		Use: "list", Short: "list restricted keys and their state", Args: args(cobra.NoArgs),
		Long: `list shows the client and reader keys, each with its state:

  valid      nodes accept it
  expiring   not renewed yet: use it once before 'eggs key rotate --finish'
  expired    it was not renewed during a rotation: revoke it and create another
  revoked    nodes refuse it
  unknown    created by an earlier release; a later rotation may have invalidated it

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
			w := newTable(stdout, "NAME\tROLE\tID\tMADE\tREVOKED\tSTATE")
			for i, r := range rows {
				if r.Revoked != "" {
					r.Revoked = keys[i].Revoked.Std().Format(time.DateTime)
				}
				r.Made = keys[i].Made.Std().Format(time.DateTime)
				fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", r.Name, r.Role, r.ID, r.Made,
					cmp.Or(r.Revoked, "-"), r.State)
			}
			return w.Flush()
		}),
	}
}

func keyRevokeCommand(o *options) *cobra.Command {
	return &cobra.Command{
		Use: "revoke NAME", Short: "revoke a key permanently", Args: args(cobra.ExactArgs(1)),
		Long: `revoke makes all nodes reject a key, specified by name or id, and closes its connections
within seconds. The name can then be reused for a new key.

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
