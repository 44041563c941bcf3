package main

import (
	"testing"
	"time"

	"github.com/spf13/pflag"

	"eggsfs/internal/testing/spellings"
)

// TestSpellings: flags and mount options read the common notation.
func TestSpellings(t *testing.T) {
	var s settings
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	s.addFlags(f)
	if checked := spellings.Flags(t, "eggsfuse", f); checked < 10 {
		t.Errorf("only %d flags were checked", checked)
	}
	spellings.Sizes.InList().Check(t, "-o cache_size", func(text string) (uint64, error) {
		err := s.option(f, "cache_size="+text)
		return uint64(s.mount.CacheSize), err
	})
	spellings.Durations.InList().Check(t, "-o dir_timeout", func(text string) (time.Duration, error) {
		err := s.option(f, "dir_timeout="+text)
		return s.mount.DirTimeout, err
	})
}
