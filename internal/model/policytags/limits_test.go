package policytags

import (
	"strings"
	"testing"
)

// TestTimeLikeBudget: history=30 was taken for 30 bytes, and history=6m for 6 MB, without a word.
func TestTimeLikeBudget(t *testing.T) {
	for tags, want := range map[string]string{
		"history=30": "30", "history=1048575": "1048575", "history=6m": "6m", "history=1.5m": "1.5m",
		"history=1GiB history=7": "7", "snapshot=6m history=90 quota=1GiB": "90",

		"history=1048576": "", "history=30B": "", "history=6M": "", "history=6mb": "", "history=1KiB": "",
		"history=none": "", "history=7 history=1GiB": "", "stored=30 snapshot=6m": "",
	} {
		if got := TimeLikeBudget(strings.Fields(tags)); got != want {
			t.Errorf("%s: %q, want %q", tags, got, want)
		}
	}
}
