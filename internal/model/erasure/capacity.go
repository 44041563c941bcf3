package erasure

import (
	"math"

	"eggsfs/eggs"
)

// Capacity returns how many bytes of data fit on disks with the given free space. Spans have full width while enough
// disks have free space, and are narrower after that.
func Capacity(free []float64, k eggs.Parity) (data float64) {
	for {
		left := 0
		for _, f := range free {
			if f >= 1 {
				left++
			}
		}
		now, ok := k.Fit(left)
		if !ok {
			return data
		}
		each := perDisk(free, now.Blocks())
		data += each * float64(now.D)
		for i, f := range free {
			free[i] = max(0, f-each)
		}
	}
}

// perDisk returns the most bytes that one disk gets if each span has that many blocks on distinct disks.
func perDisk(free []float64, blocks int) float64 {
	low, high := 0.0, 0.0
	for _, f := range free {
		high += f / float64(blocks)
	}
	for range 64 { // bisection steps: more than a float has digits
		mid := (low + high) / 2
		sum := 0.0
		for _, f := range free {
			sum += math.Min(f, mid)
		}
		if sum >= mid*float64(blocks)*(1-1e-12) { // a sum is rounded more often than a product
			low = mid
		} else {
			high = mid
		}
	}
	return high
}
