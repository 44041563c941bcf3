package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/keyless"
	"eggsfs/cmd/eggs/internal/mountpath"
	"eggsfs/eggs"
)

const KeylessHelp = `Without a key, these commands take paths on a mount, also relative ones: du, df, policy get,
policy set DIR files=…, snapshots and undelete. status, sync and warm need no key either.`

// MissingKey returns why the user has no key, or nil if there is a key file to try.
func (o *Options) MissingKey() error {
	file := cmp.Or(o.KeyFile, client.FindKeyFile())
	f, err := os.OpenFile(file, os.O_RDONLY|unix.O_NONBLOCK, 0)
	switch {
	case err == nil:
		f.Close()
	case errors.Is(err, fs.ErrNotExist):
		return plainError{"there is no key file " + Quoted(file), eggs.NotExist}
	case errors.Is(err, fs.ErrPermission):
		return plainError{"this user may not read the key file " + Quoted(file), eggs.Permission}
	}
	return nil
}

// NeedsKey returns the error for something that a user without a key has asked for. missing is from MissingKey.
func NeedsKey(what string, missing error) error {
	text := fmt.Sprintf("%s, and %v (--key-file names another)\n%s", what, missing, KeylessHelp)
	return plainError{text, missing}
}

// needsKeyMark annotates the flags that a mount cannot serve.
const needsKeyMark = "needs-key"

// AsksForKey reports whether a flag rules out that the command asks the mounts of this machine.
func AsksForKey(cmd *cobra.Command) bool {
	return hasKeyFlag(cmd) || cmd.Flags().Changed("key-file") || cmd.Flags().Changed("cluster")
}

// hasKeyFlag reports whether a flag is given that a mount cannot serve.
func hasKeyFlag(cmd *cobra.Command) (has bool) {
	cmd.Flags().Visit(func(f *pflag.Flag) { has = has || f.Annotations[needsKeyMark] != nil })
	return has
}

// runFunc is the RunE of a command.
type runFunc = func(*cobra.Command, []string) error

// ErrNotThroughMount is returned by a function of ThroughMount that leaves a command line to the cluster.
var ErrNotThroughMount = errors.New("the mount can't answer this")

// ThroughMount says how a mount answers a command. keyFlags rule that out.
func (o *Options) ThroughMount(cmd *cobra.Command, run runFunc, keyFlags ...string) *cobra.Command {
	for _, name := range keyFlags {
		_ = cmd.Flags().SetAnnotation(name, needsKeyMark, []string{}) // the flag exists
	}
	if o.throughMounts == nil {
		o.throughMounts = map[*cobra.Command]runFunc{}
	}
	o.throughMounts[cmd] = run
	return cmd
}

// asksMount reports whether such a command is left to the mount: the user has no key and has named none, or has a key
// and only relative paths on mounts.
func (o *Options) asksMount(cmd *cobra.Command, paths []*string) bool {
	if missing := o.MissingKey(); missing != nil {
		mistyped := errors.Is(missing, eggs.NotExist) && variable("EGGS_KEY_FILE") != ""
		return !mistyped && !AsksForKey(cmd)
	}
	table := mountpath.Read(MountTable)
	isOther := func(p *string) bool { return *p == "" || path.IsAbs(*p) || !keyless.OnMount(table, *p) }
	return len(paths) > 0 && !hasKeyFlag(cmd) && !slices.ContainsFunc(paths, isOther)
}

// OnMounts returns a command whose arguments are paths on mounts, by default the working directory.
func (o *Options) OnMounts(run func(ctx context.Context, paths []string) error) runFunc {
	return func(cmd *cobra.Command, paths []string) error {
		if len(paths) == 0 {
			paths = []string{"."}
		}
		table := mountpath.Read(MountTable)
		for _, p := range paths {
			if p == "" {
				return UsageError{errors.New("an empty path")}
			}
			if !keyless.OnMount(table, p) {
				return NeedsKey(Quoted(p)+" is not on a mount of EggsFS", o.MissingKey())
			}
		}
		return run(cmd.Context(), paths)
	}
}

// MountTable lists this machine's mounts. Tests replace it.
var MountTable = "/proc/self/mountinfo"
