package cli

import (
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"eggsfs/eggs"
)

// PathArguments says which arguments of each command are paths in the cluster. The flags are in pathFlags.
var PathArguments = map[string]func([]string) []string{
	"cat": allArguments, "cp": allArguments, "df": allArguments, "du": allArguments, "find": allArguments,
	"gc": allArguments, "ln": allArguments, "locks": allArguments, "ls": allArguments, "mkdir": allArguments,
	"mv": allArguments, "rewrite": allArguments, "rm": allArguments, "scrub": allArguments,
	"snapshots": allArguments, "stat": allArguments, "undelete": allArguments, "explain": allArguments,

	"chmod": afterFirstArgument, "chown": afterFirstArgument, "store restore": afterFirstArgument,
	"put": func(a []string) []string { return a[len(a)-1:] },
	"get": func(a []string) []string { return a[:len(a)-1] },

	"policy get": firstArgument, "policy set": firstArgument, "store copy": firstArgument,
	"mirror follow": firstArgument, "mirror promote": firstArgument, "mirror run": firstArgument,
	"mirror verify": firstArgument, "volume make": firstArgument, "volume remove": firstArgument,
	"volume separate": firstArgument, "snapshot diff": firstArgument, "snapshot hold": firstArgument,
	"snapshot list": firstArgument, "snapshot make": firstArgument, "snapshot remove": firstArgument,
	"snapshot restore": firstArgument, "snapshot schedule": firstArgument,
}

// pathFlags has the flag of a command whose value is a path in the cluster. It is a TargetFlag.
var pathFlags = map[string]string{"find": "newer", "key make": "volume", "snapshot restore": "to"}

func allArguments(a []string) []string       { return a }
func firstArgument(a []string) []string      { return a[:min(len(a), 1)] }
func afterFirstArgument(a []string) []string { return a[1:] }

// localArguments returns the arguments of a copy that are paths on this machine.
func localArguments(cmd *cobra.Command, a []string) []string {
	switch CommandName(cmd) {
	case "put":
		return a[:len(a)-1]
	case "get":
		return a[len(a)-1:]
	}
	return nil
}

// CommandName returns the words of a command after "eggs".
func CommandName(cmd *cobra.Command) string { return strings.TrimPrefix(cmd.CommandPath(), "eggs ") }

// takesSymlink reports whether a command works on the symlink that a path names, and not on its target.
func takesSymlink(cmd *cobra.Command, isFirst bool) bool {
	name := CommandName(cmd)
	isMoved := name == "mv" && isFirst
	return isMoved || slices.Contains([]string{"rm", "stat", "undelete", "snapshots"}, name)
}

// takesRemoved reports whether a command's path may be one that is gone, and that it does not create.
func takesRemoved(cmd *cobra.Command, isLast bool) bool {
	switch CommandName(cmd) {
	case "undelete", "snapshots", "gc", "snapshot diff", "snapshot hold", "snapshot list", "snapshot remove":
		return true
	case "snapshot restore":
		return !isLast || !cmd.Flags().Changed("to")
	case "cp":
		return !isLast && cmd.Flags().Changed("at")
	}
	return cmd.Flags().Changed("at")
}

// pathsOf returns the arguments and flags of a command line that are paths in the cluster.
func pathsOf(cmd *cobra.Command, a []string) (paths []*string) {
	name := CommandName(cmd)
	isSet := func(flag string) bool { on, _ := cmd.Flags().GetBool(flag); return on }
	choose := PathArguments[name]
	switch name {
	case "ln":
		if isSet("symbolic") { // the target is only text
			choose = afterFirstArgument
		}
	case "store restore":
		if isSet("local") {
			choose = nil
		}
	case "explain":
		if _, isID := ParseFileID(a[0]); isID {
			choose = nil
		}
	}
	if choose != nil {
		a = choose(a)
		for i := range a {
			paths = append(paths, &a[i])
		}
	}
	if flag := cmd.Flags().Lookup(pathFlags[name]); flag != nil && flag.Changed {
		paths = append(paths, (*string)(flag.Value.(*TargetFlag)))
	}
	return paths
}

// ParseFileID reads the inode id of a file, as its String method prints it.
func ParseFileID(text string) (eggs.InodeID, bool) {
	n, err := strconv.ParseUint(text, 16, 64)
	id := eggs.InodeID(n)
	return id, err == nil && len(text) == 16 && id.Kind() == eggs.KindFile
}
