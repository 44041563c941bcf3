package units

import (
	"testing"

	"github.com/dustin/go-humanize"

	"eggsfs/internal/testing/spellings"
)

// TestSpellings: the parsers read the spellings that every setting is tested with.
func TestSpellings(t *testing.T) {
	spellings.Sizes.Check(t, "size", ParseSize)
	spellings.Sizes.Check(t, "rate", ParseRate)
	spellings.Rates.Check(t, "rate", ParseRate)
	spellings.Durations.Check(t, "duration", ParseDuration)
	for _, text := range []string{"", " ", "+", "30", "-1h", "-1d", "1e999d", "NaNd"} {
		if d, err := ParseDuration(text); err == nil {
			t.Errorf("%q is read as %v", text, d)
		}
	}
}

// TestSizesKeepTheirMeaning compares ParseSize with the parser of release 0.3.
func TestSizesKeepTheirMeaning(t *testing.T) {
	for _, number := range []string{"0", "007", "1.", ".5", "1.1", "2,048", "1,00,000", "1,000.5", "9007199254740993"} {
		for _, prefix := range []string{"", "k", " K", "m", "M", "G", "T", "P", "E", "x"} {
			for _, suffix := range []string{"", "b", "B", "i", "iB", "IB ", "bb"} {
				text := number + prefix + suffix
				want, err := humanize.ParseBytes(text)
				valid := err == nil && want < 1<<63
				if got, err := ParseSize(text); (err == nil) != valid || valid && got != want {
					t.Errorf("%q: got %d, %v; want %d, valid: %v", text, got, err, want, valid)
				}
			}
		}
	}
}
