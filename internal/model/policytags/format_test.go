package policytags

import (
	"fmt"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestFormat: an operator can give the printed tags to `eggs policy set`.
func TestFormat(t *testing.T) {
	for _, tags := range []string{
		"snapshot=30d+5 span=64KiB:1+2:flash,32MiB:4+2 inline=1000 cell=64KiB files=changeable versions=deletable " +
			"quota=10TiB files=7 stored=1025KiB history=200GiB shards=per-subdirectory",
		"snapshot=0s span=inherit inline=0 cell=inherit files=write-once versions=inherit " +
			"quota=none files=none stored=none history=none shards=none",
	} {
		p, _, limits, err := Parse(strings.Fields(tags))
		require.NoError(t, err)
		p.Quota = limits.Over(nil)
		if got := fmt.Sprint(Format(p)); got != "["+tags+"]" {
			t.Errorf("got %s, want %s", got, tags)
		}
	}
}

// TestFormatChange: the log of administrative changes names a budget exactly if the change has one.
func TestFormatChange(t *testing.T) {
	for _, tags := range []string{"history=1GiB", "history=none", "shards=none", "stored=none", "quota=1GiB files=none"} {
		p, clear, limits, err := Parse(strings.Fields(tags))
		require.NoError(t, err)
		p.Quota = limits.Over(nil)
		if got := FormatChange(p, clear); got != tags {
			t.Errorf("got %s, want %s", got, tags)
		}
	}
}
