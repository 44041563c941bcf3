package filecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/mountpath"
)

func findCommand(o *cli.Options) *cobra.Command {
	var at cli.AtFlag
	var tests findTests
	var print0, help bool
	cmd := &cobra.Command{
		Use: "find [PATH…]", Short: "find files by name, type, size, owner and time",
		Args: cli.Args(cobra.ArbitraryArgs),
		Long: `find searches each PATH recursively like find(1), and prints matches in no particular order. Flags
may also be written with one dash: -name. An entry must meet all conditions; if --name or --iname
is repeated, one of the patterns must match.

For --size, --atime, --mtime and --mmin, N means exactly N, +N more and -N less, after rounding
as in find(1): sizes round up to whole units, so -size -1M finds only empty files; days round
down, so -mtime +1 finds entries at least two days old. A SIZE is in units of 512 bytes, or has
a suffix: c (bytes), k, M, G or T.

Access times are right to a day, and only those of files: use -atime with -type f. It warns if
reads may have gone unrecorded. Writing is not reading: add -mtime to find unused files.

On a terminal, names with control characters are shell-quoted: $'a\nb'.
With -o json each line except the first and last is one object of the array.

` + cli.AtHelp + "\n\n" + cli.ExitCodes,
		Example: `  eggs find /data -name '*.csv' -size +1G -mtime -7
  eggs find /projects -user anna -type f -atime +180 -mtime +180
  eggs find /tmp -type f -mmin +600 -print0 | xargs -0 eggs rm`,
		DisableFlagParsing: true, // it would take -name for -n -a -m -e
		RunE: func(cmd *cobra.Command, a []string) error {
			cmd.InheritedFlags() // adds those of every command
			a, err := oneDash(cmd.Flags(), a)
			if err == nil {
				err = cmd.Flags().Parse(a)
			}
			if err != nil {
				return cli.Usage(fmt.Errorf("find: %w", err))
			}
			if help {
				return pflag.ErrHelp
			}
			if print0 && o.JSON() {
				return cli.Usage(errors.New("find: --print0 is not supported with -o json"))
			}
			if tests.readDays.set && at != (cli.AtFlag{}) {
				return cli.Usage(errors.New("find: --atime is not supported with --at: the past records no reads"))
			}
			if i := slices.IndexFunc(cmd.Flags().Args(), isOperator); i >= 0 {
				return cli.Usage(fmt.Errorf("find: there is no %q here: what is printed meets all conditions",
					cmd.Flags().Arg(i)))
			}
			if err := o.ApplySettings(cmd.Flags().Changed); err != nil {
				return err
			}
			if _, onMount := mountpath.Read(cli.MountTable).Locate("."); onMount && cmd.Flags().NArg() == 0 {
				o.Warn("note: find searches / of the cluster; 'eggs find .' searches the working directory")
			}
			return o.RunResolved(cmd, cmd.Flags().Args(), cli.WithClient(o, func(
				ctx context.Context, c *client.Client, paths []string,
			) error {
				if err := tests.explainReadTimes(ctx, o, c); err != nil {
					return err
				}
				f := &finder{c: c, at: at, tests: &tests, out: findOutput{json: o.JSON(), zero: print0}}
				return f.find(ctx, cli.OrRoot(paths))
			}))
		},
		ValidArgsFunction: completeOneDash,
	}
	tests.addFlags(cmd.Flags())
	cmd.Flags().BoolVar(&print0, "print0", false, "terminate each path with a NUL byte, for xargs -0")
	cmd.Flags().Bool("print", true, "")
	_ = cmd.Flags().MarkHidden("print") // it is what find does
	cmd.Flags().BoolVarP(&help, "help", "h", false, "help for find")
	at.AddFlag(cmd.Flags())
	return cmd
}

// isOperator reports whether a word joins conditions for find(1).
func isOperator(word string) bool { return slices.Contains([]string{"!", "(", ")", ","}, word) }

// oneDash writes the long flags in args with two dashes where they have one.
func oneDash(flags *pflag.FlagSet, args []string) ([]string, error) {
	args = slices.Clone(args)
	for i := 0; i < len(args) && args[i] != "--"; i++ {
		a := args[i]
		name, _, hasValue := strings.Cut(strings.TrimLeft(a, "-"), "=")
		if !strings.HasPrefix(a, "-") || name == "" {
			continue
		}
		var f *pflag.Flag
		if len(name) == 1 {
			f = flags.ShorthandLookup(name)
		} else if f = flags.Lookup(name); f != nil || flags.ShorthandLookup(name[:1]) == nil {
			args[i] = "--" + strings.TrimLeft(a, "-")
		}
		if f == nil || f.NoOptDefVal != "" || hasValue {
			continue
		}
		if i++; a == "-o" && i < len(args) && strings.HasPrefix(args[i], "-") {
			return nil, errors.New(`-o is the form of the output here, not "or"; of several -name one has to match`)
		}
	}
	return args, nil
}

// completeOneDash offers a shell the flags as find(1) has them.
func completeOneDash(cmd *cobra.Command, _ []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
	var all []cobra.Completion
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if name := "-" + f.Name; !f.Hidden && begun != "" && strings.HasPrefix(name, begun) {
			all = append(all, cobra.CompletionWithDesc(name, f.Usage))
		}
	})
	return all, cobra.ShellCompDirectiveNoFileComp
}
