package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/node"
	"eggsfs/internal/testing/spellings"
)

// TestSpellings: flags, variables and keys read the common notation.
func TestSpellings(t *testing.T) {
	checkSpellings(t, spellings.Sizes, "reserve", func(c node.Config) uint64 { return c.Reserve })
	checkSpellings(t, spellings.Rates, "repair-rate", func(c node.Config) uint64 { return uint64(c.RepairRate) })
	checkSpellings(t, spellings.Rates, "scrub-rate", func(c node.Config) uint64 { return uint64(c.ScrubRate) })
	checkSpellings(t, spellings.Durations, "gc-interval", func(c node.Config) time.Duration { return c.GCInterval })
	checkSpellings(t, spellings.Durations, "backup-interval",
		func(c node.Config) time.Duration { return c.BackupInterval })
	spellings.Files(t, func(text string) (string, error) {
		cfg, _, err := given(t, text, nil, nil)
		return cfg.KeyFile, err
	})
}

// checkSpellings expects a warning in place of the error for an ambiguous unit, which released nodes accept.
func checkSpellings[T comparable](t *testing.T, table spellings.Table[T], name string, field func(node.Config) T) {
	read := func(yaml string, environ []string, args ...string) (T, error) {
		cfg, s, err := given(t, yaml, environ, append(args, "--log-level=error"))
		if err != nil {
			return field(cfg), err
		}
		for _, warning := range s.unitWarnings() {
			if strings.Contains(warning, "not bits") || strings.Contains(warning, "mo for months") {
				err = errors.New(warning)
			}
		}
		return field(cfg), err
	}
	variable := "EGGS_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
	table.Check(t, name, func(text string) (T, error) { return read(fmt.Sprintf("%s: %q", name, text), nil) })
	table.Check(t, variable, func(text string) (T, error) { return read("", []string{variable + "=" + text}) })
	table.Check(t, "--"+name, func(text string) (T, error) { return read("", nil, "--"+name+"="+text) })
}
