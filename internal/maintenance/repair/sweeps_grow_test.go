//go:build grow

package repair_test

import (
	"os"
	"strconv"
	"testing"
	"time"
)

// TestScaleUpkeep is TestUpkeepIsFlat with 10,000, 100,000 and 1,000,000 files. EGGS_SCALE_FILES lowers the last size.
func TestScaleUpkeep(t *testing.T) {
	most, err := strconv.Atoi(os.Getenv("EGGS_SCALE_FILES"))
	if err != nil {
		most = 1_000_000
	}
	var sizes []int
	for n := 10_000; n < most; n *= 10 {
		sizes = append(sizes, n)
	}
	checkFlatUpkeep(t, append(sizes, most), 24*time.Hour, time.Minute, 1000)
}
