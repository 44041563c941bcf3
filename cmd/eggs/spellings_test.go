package main

import (
	"testing"

	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
	common "eggsfs/internal/testing/spellings"
)

// TestFlagSpellings: the flags of every command read the common notation.
func TestFlagSpellings(t *testing.T) {
	checked := 0
	for queue := []*cobra.Command{newRoot(&cli.Options{})}; len(queue) > 0; queue = queue[1:] {
		checked += common.Flags(t, queue[0].CommandPath(), queue[0].LocalFlags())
		queue = append(queue, queue[0].Commands()...)
	}
	if checked < 7 {
		t.Errorf("only %d flags were checked", checked)
	}
	common.Rates.Check(t, "--rate", func(text string) (uint64, error) {
		var limit int64
		cmd := &cobra.Command{}
		cli.AddRateFlag(cmd, &limit, "")
		err := cmd.Flags().Set("rate", text)
		if err == nil {
			err = cmd.PreRunE(cmd, nil)
		}
		return uint64(limit), err
	})
}
