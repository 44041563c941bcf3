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
			"quota=10TiB files=7 stored=1025KiB",
		"snapshot=0s span=inherit inline=0 cell=inherit files=write-once versions=inherit quota=none files=none stored=none",
	} {
		p, _, limits, err := Parse(strings.Fields(tags))
		require.NoError(t, err)
		p.Quota = limits.Over(nil)
		if got := fmt.Sprint(Format(p)); got != "["+tags+"]" {
			t.Errorf("got %s, want %s", got, tags)
		}
	}
}
