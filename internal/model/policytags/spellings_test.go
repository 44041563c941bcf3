package policytags

import (
	"testing"
	"time"

	"eggsfs/internal/testing/spellings"
)

// TestSpellings: every tag reads the common notation. quota=1,5TB once meant 15 TB.
func TestSpellings(t *testing.T) {
	for _, tag := range []string{"quota", "stored", "inline", "cell"} {
		spellings.Sizes.Check(t, tag, func(text string) (uint64, error) {
			p, _, limits, err := Parse([]string{tag + "=" + text})
			return map[string]uint64{
				"quota": limits.Over(nil).GetMaxBytes(), "stored": p.GetStored().GetMaxBytes(),
				"inline": uint64(p.GetInline().GetMaxSize()), "cell": uint64(p.GetStripe().GetCellSize()),
			}[tag], err
		})
	}
	spellings.Sizes.InList().Check(t, "span", func(text string) (uint64, error) {
		p, _, _, err := Parse([]string{"span=" + text + ":4+2"})
		if err != nil {
			return 0, err
		}
		return p.Span.Classes[0].MaxSize, nil
	})
	spellings.Durations.Check(t, "snapshot", func(text string) (time.Duration, error) {
		p, _, _, err := Parse([]string{"snapshot=" + text})
		return time.Duration(p.GetSnapshot().GetKeepForNs()), err
	})
}
