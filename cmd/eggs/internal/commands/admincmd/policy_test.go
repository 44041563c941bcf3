package admincmd

import (
	"testing"

	"eggsfs/internal/model/policytags"
	"eggsfs/wire"
)

// TestFragilePolicy: a policy with more parity gets a warning if it tolerates fewer failures than the default.
func TestFragilePolicy(t *testing.T) {
	var disks []*wire.RouteDisk
	for i := range 30 {
		disks = append(disks, &wire.RouteDisk{Writable: true, Domain: string(rune('a' + i%3))})
	}
	for text, warns := range map[string]bool{
		"span=1MiB:4+2": false, "span=1MiB:1+2,2MiB:10+4": true, "span=1MiB:10+5": false, "span=1MiB:3+0": true,
	} {
		p, _, _, err := policytags.Parse([]string{text})
		if got := lossWarning(p.Span, disks); err != nil || (got != "") != warns {
			t.Errorf("%s: %q, %v", text, got, err)
		}
	}
}
