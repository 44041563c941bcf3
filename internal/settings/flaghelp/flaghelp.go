// Package flaghelp makes the help of all programs list a boolean flag by its name alone. pflag appends the values that
// the flag accepts, which widens the whole list and suggests that a value is needed.
package flaghelp

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// unmarked hides the method IsBoolFlag, by which pflag's help recognizes a switch.
type unmarked struct{ pflag.Value }

// OmitSwitchValues changes the help of a root command and of all commands below it. Parsing is not affected,
// because the flags are changed only while the help is printed.
func OmitSwitchValues(root *cobra.Command) {
	printUsage := root.UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		original := map[*pflag.Flag]pflag.Value{}
		unmark := func(f *pflag.Flag) {
			if f.Value.Type() == "bool" {
				original[f] = f.Value
				f.Value = unmarked{f.Value}
			}
		}
		cmd.LocalFlags().VisitAll(unmark)
		cmd.InheritedFlags().VisitAll(unmark)
		err := printUsage(cmd)
		for f, value := range original {
			f.Value = value
		}
		return err
	})
}
