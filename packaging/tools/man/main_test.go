package main

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// TestFlags: a release of pflag changed the help of switches, and the manual pages would have lost them all.
func TestFlags(t *testing.T) {
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.BoolP("force", "f", false, "a switch")
	f.String("name", "", "a text")
	got := flags(f.FlagUsages())
	if strings.Count(got, ".TP\n") != 2 || !strings.Contains(got, "force\\fR\na switch\n") {
		t.Errorf("the page has:\n%s", got)
	}
}
