package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"eggsfs/internal/settings/flaghelp"
)

// TestFlags: a release of pflag changed the help of switches, and the manual pages would have lost them all.
func TestFlags(t *testing.T) {
	cmd := &cobra.Command{}
	flaghelp.OmitSwitchValues(cmd)
	cmd.Flags().BoolP("force", "f", false, "a switch")
	cmd.Flags().String("name", "", "a text")
	got := flags(cmd.UsageString())
	if strings.Count(got, ".TP\n") != 2 || !strings.Contains(got, "force\\fR\na switch\n") {
		t.Errorf("the page has:\n%s", got)
	}
}
