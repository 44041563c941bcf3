package display

import (
	"fmt"
	"math"

	"github.com/dustin/go-humanize"
)

// BytesOfLimit formats a size with its limit, unless that is 0: "9.0 GiB of 10 GiB (90 %)".
func BytesOfLimit(used, limit uint64) string { return ofLimit(used, limit, humanize.IBytes) }

// CountOfLimit is BytesOfLimit for a count: "900 of 1,000 (90 %)".
func CountOfLimit(used, limit uint64) string {
	return ofLimit(used, limit, func(n uint64) string { return humanize.Comma(int64(min(n, math.MaxInt64))) })
}

func ofLimit(used, limit uint64, format func(uint64) string) string {
	if limit == 0 {
		return format(used)
	}
	return fmt.Sprintf("%s of %s (%.0f %%)", format(used), format(limit), math.Floor(100*float64(used)/float64(limit)))
}
