package quoted

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/spf13/cobra"

	"eggsfs/internal/testing/require"
)

func newRoot() *cobra.Command {
	drain := &cobra.Command{Use: "drain", Args: cobra.ExactArgs(1), Run: func(*cobra.Command, []string) {}}
	drain.Flags().BoolP("undo", "u", false, "")
	drain.Flags().Int("rate", 0, "")
	disk, root := &cobra.Command{Use: "disk"}, &cobra.Command{Use: "eggs"}
	disk.AddCommand(drain)
	root.AddCommand(disk)
	return root
}

// TestFinds plants each kind of mistake in a source file, since a check that finds nothing would pass unnoticed.
func TestFinds(t *testing.T) {
	for source, want := range map[string]string{
		`"run 'eggs disk drain DISK'"`:                  "",
		`"run 'eggs disk " + "drain -u " + id + "'"`:    "",
		`f("run 'eggs disk drain --rate %d %[1]s'", n)`: "",
		`f("eggs disk drain --undo", err)`:              "",
		"`See\n'eggs disk drain'.`":                     "",
		`"run 'eggs disk drain'"`:                       "accepts 1 arg",
		`x + f("'eggs disk " + "drain' empties it")`:    "accepts 1 arg",
		`"to empty it: eggs disk drain."`:               "accepts 1 arg",
		"`First\nrun 'eggs disk drain'.`":               "accepts 1 arg",
		"`Example:\n  eggs disk drain   empties it`":    "accepts 1 arg",
		`"run 'eggs disk'"`:                             "needs a subcommand",
		`"run 'eggs disk drain DISK --rate'"`:           "needs a value",
		`"run 'eggs disk drain --rate fast DISK'"`:      "invalid argument",
		`"run 'eggs disk drain -ux DISK'"`:              "no flag -ux",
		"`See\n'eggs disk drain --redo'.`":              "no flag --redo",
		"`See\n'eggs disk\nempty'.`":                    "no command empty",
		`"see 'eggs help disks'"`:                       "no command disks",
	} {
		texts, err := textsOf(fstest.MapFS{"a.go": {Data: []byte("package a\nvar _ = " + source)}}, "eggs")
		require.NoError(t, err)
		var lines []line
		for _, text := range texts {
			lines = append(lines, linesIn(text, newRoot())...)
		}
		if len(lines) != 1 {
			t.Errorf("%s has the lines %v, want one", source, lines)
			continue
		}
		err = lines[0].check(newRoot())
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", source, err, want)
		}
	}
}
