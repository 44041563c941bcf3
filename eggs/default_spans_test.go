package eggs

import (
	"fmt"
	"testing"
)

func TestDefaultSpans(t *testing.T) {
	for _, c := range []struct {
		disks []int
		want  string
	}{
		{[]int{1}, "1+0 1+0"},
		{[]int{6}, "1+2 4+2"},
		{[]int{1, 1, 1}, "1+1 2+1"},
		{[]int{2, 1}, "1+1 1+1"},
		{[]int{2, 2, 2}, "1+2 4+2"},
		{[]int{4, 1, 1}, "1+2 2+2"},
		{[]int{3, 2, 1}, "1+2 3+2"},
		{[]int{10, 10}, "1+2 2+2"},
		{[]int{1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1}, "1+2 10+4"},
	} {
		p := DefaultSpans(c.disks)
		if got := fmt.Sprint(p[0].Parity, p[1].Parity); got != c.want {
			t.Errorf("%v: %s, want %s", c.disks, got, c.want)
		}
	}
}

// TestDefaultSpansSurviveADomain: with several domains, each span can be placed with at most P blocks in each.
func TestDefaultSpansSurviveADomain(t *testing.T) {
	for n := range 5 * 5 * 6 * 6 {
		var disks []int
		for _, d := range []int{1 + n%5, 1 + n/5%5, n / 25 % 6, n / 150} {
			if d > 0 {
				disks = append(disks, d)
			}
		}
		for _, c := range DefaultSpans(disks) {
			places := 0
			for _, d := range disks {
				places += min(d, int(c.Parity.P))
			}
			if places < c.Parity.Blocks() {
				t.Errorf("%v: %s has only %d places", disks, c.Parity, places)
			}
		}
	}
}
