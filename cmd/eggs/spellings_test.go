package main

import (
	"strconv"
	"testing"
	"time"

	"github.com/spf13/cobra"

	common "eggsfs/internal/testing/spellings"
)

// TestFlagSpellings: the flags of every command read the common notation.
func TestFlagSpellings(t *testing.T) {
	checked := 0
	for queue := []*cobra.Command{newRoot(&options{})}; len(queue) > 0; queue = queue[1:] {
		checked += common.Flags(t, queue[0].CommandPath(), queue[0].LocalFlags())
		queue = append(queue, queue[0].Commands()...)
	}
	if checked < 7 {
		t.Errorf("only %d flags were checked", checked)
	}
	common.Rates.Check(t, "--rate", func(text string) (uint64, error) {
		var limit int64
		cmd := &cobra.Command{}
		addRateFlag(cmd, &limit, "")
		err := cmd.Flags().Set("rate", text)
		if err == nil {
			err = cmd.PreRunE(cmd, nil)
		}
		return uint64(limit), err
	})
}

// TestKeySpellings: the cluster's settings and the settings file read the common notation.
func TestKeySpellings(t *testing.T) {
	common.Durations.Check(t, "retire-after", func(text string) (time.Duration, error) {
		put, err := parseCluster([]string{"retire-after=" + text})
		return time.Duration(put.GetRetireAfterNs()), err
	})
	dir := t.TempDir()
	common.Durations.Check(t, "timeout", func(text string) (time.Duration, error) {
		s, err := readSettings(writeSettings(t, dir, "timeout: "+strconv.Quote(text)))
		return s.timeout, err
	})
	common.Files(t, func(text string) (string, error) {
		s, err := readSettings(writeSettings(t, dir, text))
		return s.keyFile, err
	})
}
