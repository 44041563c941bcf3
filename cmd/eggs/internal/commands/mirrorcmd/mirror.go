// Package mirrorcmd is the command "eggs mirror", which keeps a copy of a tree of another cluster.
package mirrorcmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

func Command(o *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use: "mirror", Short: "keep a read-only copy of a tree of another cluster", Args: cli.Args(cobra.NoArgs),
		Long: `A mirror copies a directory tree of another cluster, the source, into a volume of this one, the
replica. Each round applies the changes between two named snapshots of the source. All these
commands address the replica's cluster, and need its cluster key.

` + cli.ExitCodes,
		Example: `  eggs volume make /dr/ann
  eggs mirror follow /dr/ann site-a:3447/
  eggs mirror run /dr/ann --source-key-file ann.key`,
	}
	cmd.AddCommand(
		mirrorFollowCommand(o), mirrorRunCommand(o), mirrorListCommand(o), mirrorVerifyCommand(o),
		mirrorPromoteCommand(o),
	)
	return cmd
}

// mirrorAt returns the mirror whose replica has a path.
func mirrorAt(ctx context.Context, c *client.Client, p string) (*wire.Mirror, error) {
	volume, err := cli.VolumeAt(ctx, c, p)
	if err != nil {
		return nil, err
	}
	m, err := c.Mirror(ctx, volume)
	if errors.Is(err, eggs.NotExist) {
		return nil, cli.Plain(cli.Quoted(p)+": the volume follows no source; see 'eggs mirror list'", err)
	}
	return m, mirrorError(p, err)
}

// mirrorError words an error of a mirror with the path of its replica. It keeps the whole cause, which may be about
// any file of either cluster.
func mirrorError(p string, err error) error {
	if err == nil || cli.IsUsage(err) {
		return err
	}
	if u, ok := errors.AsType[*mirrors.UnflushedError](err); ok && eggs.KindOf(err) == eggs.Busy {
		return cli.Plain(fmt.Sprintf("%s is not made read-only: %v. Resume or reconnect it, and repeat "+
			"this command. If it is dead, add --force, which gives up those changes", cli.Quoted(p), u), err)
	}
	return cli.Plain(cli.Quoted(p)+": "+display.ErrorText(err), err)
}

// sourceOf returns the source of a mirror as 'eggs mirror follow' takes it.
func sourceOf(m *wire.Mirror) string { return strings.Join(m.SourceAddresses, ",") + m.SourcePath }

// addSourceKeyFlag adds --source-key-file, which is required.
func addSourceKeyFlag(cmd *cobra.Command, file *string) {
	cmd.Flags().Var((*cli.TargetFlag)(file), "source-key-file", "key file for the source's cluster (required)")
	check := cmd.Args
	cmd.Args = func(cmd *cobra.Command, a []string) error {
		if err := check(cmd, a); err != nil || *file != "" {
			return err
		}
		return cli.Usage(fmt.Errorf("%s: --source-key-file is required", cmd.Name()))
	}
}

// SourceTimeout limits the wait for a source's first answer, whatever --timeout is. Tests lower it.
var SourceTimeout = time.Minute

// openSource connects to the source of a mirror.
func openSource(ctx context.Context, o *cli.Options, m *wire.Mirror, keyFile string) (*client.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, SourceTimeout)
	defer cancel()
	c, err := client.Open(ctx, client.Config{Addrs: m.SourceAddresses, KeyFile: keyFile, Timeout: o.Timeout})
	if err == nil {
		return c, nil
	}
	if errors.Is(err, eggs.NotExist) { // its own advice is about --key-file
		return nil, cli.Plain("--source-key-file "+cli.Quoted(keyFile)+": there is no such file", err)
	}
	addrs := strings.Join(m.SourceAddresses, ",")
	if isUnreachable(err) && !errors.As(err, new(*rpc.NotReadyError)) {
		const format = "no node of the source answers at %s (%v)"
		return nil, cli.Plain(fmt.Sprintf(format, addrs, display.RootCause(err)), err)
	}
	return nil, cli.Plain(fmt.Sprintf("connecting to the source at %s with the key %s: %s", addrs, cli.Quoted(keyFile),
		display.ErrorText(err)), err)
}

func isUnreachable(err error) bool { return cli.ExitCode(err) == cli.ExitUnreachable }
