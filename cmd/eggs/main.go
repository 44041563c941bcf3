// Command eggs is the command line of EggsFS, for users and operators. Each family of commands has its package in
// internal/commands. Data goes to standard output, messages to standard error.
package main

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/commands/admincmd"
	"eggsfs/cmd/eggs/internal/commands/devcmd"
	"eggsfs/cmd/eggs/internal/commands/filecmd"
	"eggsfs/cmd/eggs/internal/commands/mirrorcmd"
	"eggsfs/cmd/eggs/internal/commands/monitorcmd"
	"eggsfs/cmd/eggs/internal/commands/snapshotcmd"
	"eggsfs/cmd/eggs/internal/commands/statuscmd"
	"eggsfs/cmd/eggs/internal/commands/storecmd"
	"eggsfs/cmd/eggs/internal/commands/toolcmd"
	"eggsfs/cmd/eggs/internal/commands/topcmd"
	"eggsfs/eggs"
	"eggsfs/internal/settings/aliases"
	"eggsfs/internal/settings/flaghelp"
)

func main() {
	ends := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // as nohup(1) has it
		ends = append(ends, syscall.SIGHUP)
		// A terminal that closes sends two, so a second one must not end the process.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(context.Background(), ends...)
	context.AfterFunc(ctx, stop) // the second signal ends the process at once
	os.Exit(cli.Report(execute(ctx, os.Args[1:])))
}

func newRoot(o *cli.Options) *cobra.Command {
	root := &cobra.Command{
		Use:   "eggs COMMAND",
		Short: "command-line client for the EggsFS distributed file system",
		Long: `eggs accesses the files of an EggsFS cluster (ls, put, get, …) and administers the
cluster (status, gc, …). An absolute path is a path in the cluster, without a mount point.
A relative path is a path on a mount of that cluster.

` + cli.KeylessHelp + "\n\n" + cli.SettingsHelp + "\n\n" + cli.ExitCodes,
		Example: `  eggs dev --nodes 3 --mount /tmp/mnt     run a local cluster until Ctrl-C
  eggs put big.tar /data/big.tar
  eggs ls -l /data
  eggs status`,
		SilenceUsage:  true,
		SilenceErrors: true,
		Version:       eggs.BuildVersion,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("json") && !o.JSON() {
				if err := cli.RefuseFlags(cmd, "with --json", "output"); err != nil {
					return err
				}
			}
			if o.Command = cli.TopLevel(cmd); !usesSettings(o.Command) {
				return nil
			}
			if o.Command.Name() == "status" && !cli.AsksForKey(cmd) {
				o.AvoidSilentHome()
			}
			return o.ApplySettings(cmd.Flags().Changed)
		},
	}
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return cli.Usage(err) })
	o.AddFlags(root.PersistentFlags())
	groups := []*cobra.Group{
		{ID: "files", Title: "Files:"},
		{ID: "monitor", Title: "Monitoring:"},
		{ID: "admin", Title: "Administration:"},
		{ID: "tools", Title: "Tools:"},
	}
	root.AddGroup(groups...)
	for id, cmds := range map[string][]*cobra.Command{
		"files":   append(filecmd.Commands(o), snapshotcmd.Command(o)),
		"monitor": append(monitorcmd.Commands(o), statuscmd.Command(o), topcmd.Command(o)),
		"admin":   append(admincmd.Commands(o), mirrorcmd.Command(o), storecmd.Command(o)),
		"tools":   append(toolcmd.Commands(o), devcmd.Command(o)),
	} {
		for _, c := range cmds {
			c.GroupID = id
			root.AddCommand(c)
		}
	}
	aliases.Add(root)
	flaghelp.OmitSwitchValues(root)
	o.ResolveFirst(root)
	root.SetHelpCommandGroupID("tools")
	root.SetCompletionCommandGroupID("tools")
	return root
}

// usesSettings reports whether the settings file is read before a command below the root runs. One that parses its own
// flags reads it afterwards, and the help must work with a broken file.
func usesSettings(cmd *cobra.Command) bool {
	return !cmd.DisableFlagParsing && !slices.Contains([]string{"help", "completion", "version"}, cmd.Name())
}
