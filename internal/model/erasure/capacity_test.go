package erasure

import (
	"math"
	"testing"

	"eggsfs/eggs"
)

// TestCapacity: the blocks of a span need distinct disks. df once showed the sum of all free bytes, so that writes
// failed while df said that there was free space.
func TestCapacity(t *testing.T) {
	wide := eggs.Parity{D: 4, P: 2}
	for _, row := range []struct {
		what string
		k    eggs.Parity
		free []float64
		data float64
	}{
		{"no disk", wide, nil, 0},
		{"all alike", wide, []float64{60, 60, 60, 60, 60, 60}, 240},
		{"more disks than a span needs", wide, []float64{60, 60, 60, 60, 60, 60, 60, 60, 60}, 360},
		{"one is full, so five take 3+2", wide, []float64{60, 60, 60, 60, 60, 0}, 180},
		{"one fills up before the others", wide, []float64{60, 60, 60, 60, 60, 10}, 4*10 + 3*50},
		{"one has much more than the others can match", eggs.Parity{D: 1, P: 1}, []float64{10, 1000}, 10},
		{"two take two copies", wide, []float64{1000, 1000}, 1000},
		{"one is too few", wide, []float64{1000}, 0},
		{"no parity", eggs.Parity{D: 1}, []float64{10, 20}, 30},
	} {
		if got := Capacity(row.free, row.k); math.Abs(got-row.data) > 1e-6*row.data {
			t.Errorf("%s: %v bytes, want %v", row.what, got, row.data)
		}
	}
}
