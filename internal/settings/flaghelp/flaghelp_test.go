package flaghelp

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"eggsfs/internal/testing/require"
)

// TestOmitSwitchValues: the help lists a subcommand's own switches, the inherited ones and --help without values. It
// leaves the flags as they were.
func TestOmitSwitchValues(t *testing.T) {
	root, sub := &cobra.Command{Use: "root"}, &cobra.Command{Use: "sub", Run: func(*cobra.Command, []string) {}}
	root.AddCommand(sub)
	quiet := root.PersistentFlags().BoolP("quiet", "q", false, "inherited")
	force := sub.Flags().BoolP("force", "f", false, "own")
	keep := sub.Flags().Bool("keep", true, "on")
	sub.Flags().Int("jobs", 0, "a number")
	value := sub.Flag("force").Value
	OmitSwitchValues(root)

	var help strings.Builder
	root.SetOut(&help)
	root.SetArgs([]string{"sub", "--help"})
	require.NoError(t, root.Execute())
	const want = `Flags:
  -f, --force      own
  -h, --help       help for sub
      --jobs int   a number
      --keep       on (default true)

Global Flags:
  -q, --quiet   inherited
`
	if !strings.HasSuffix(help.String(), want) {
		t.Errorf("the help is:\n%s", &help)
	}

	if sub.Flag("force").Value != value {
		t.Error("the help has replaced the value of --force")
	}
	require.NoError(t, sub.ParseFlags([]string{"-fq", "--keep=false"}))
	if !*force || !*quiet || *keep {
		t.Errorf("force is %v, quiet %v and keep %v", *force, *quiet, *keep)
	}
}
