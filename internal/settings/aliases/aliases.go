// Package aliases gives the commands of all programs the other names that people try.
package aliases

import "github.com/spf13/cobra"

var byName = map[string]string{"make": "create", "remove": "delete", "list": "ls"}

// Add adds them to all commands below one.
func Add(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		if alias, ok := byName[cmd.Name()]; ok {
			cmd.Aliases = append(cmd.Aliases, alias)
		}
		Add(cmd)
	}
}
