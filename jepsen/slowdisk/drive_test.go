package slowdisk

import (
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestRates: the model gives the rates of the data sheets in mechanics.go, and those that follow from its mechanics. Both
// the elapsed and the counted time must show them, at any dilation.
func TestRates(t *testing.T) {
	const requests, mib = 1200, 1 << 20
	random := func(size int64) func(*drive, int64) {
		return func(d *drive, i int64) { d.read(rand.New(rand.NewPCG(uint64(i), 1)).Int64N(diskBytes-size), size) }
	}
	for _, c := range []struct {
		name      string
		queued    int
		dilation  float64
		do        func(d *drive, i int64)
		perSecond float64
		tolerance float64
	}{
		{"random reads, 1 queued", 1, 1, random(4096), 81, 0.05},
		{"random reads, 4 queued", 4, 1, random(4096), 117, 0.12},
		{"random reads, 16 queued", 16, 1, random(4096), 168, 0.12},
		{"random reads, dilated", 1, 30, random(4096), 81, 0.05},
		{"random reads of 8 MiB", 1, 1, random(8 * mib), 1 / (1.0/81 + 8*mib/220e6), 0.02},
		{"sequential reads", 1, 1, func(d *drive, i int64) { d.read(i*mib, mib) }, 220e6 / mib, 0.02},
		{"sequential writes", 1, 1, func(d *drive, i int64) { d.write(i*mib, mib) }, 220e6 / mib, 0.02},
		{"a synced overwrite takes a revolution", 1, 1, func(d *drive, _ int64) { d.write(0, 4096); d.flush() }, 120, 0.02},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDrive(t.Context(), diskBytes)
				d.control(command{Verb: verbDilate, Value: c.dilation})
				begin := time.Now()
				var next atomic.Int64
				var wg sync.WaitGroup
				for range c.queued {
					wg.Go(func() {
						for i := next.Add(1); i <= requests; i = next.Add(1) {
							c.do(d, i)
						}
					})
				}
				wg.Wait()
				d.flush()
				for clock, seconds := range map[string]float64{
					"elapsed": time.Since(begin).Seconds() / c.dilation,
					"counted": d.control(command{Verb: verbTakeCounters}).Busy,
				} {
					rate := requests / seconds
					t.Logf("%.1f/s by the %s time", rate, clock)
					if math.Abs(rate/c.perSecond-1) > c.tolerance {
						t.Errorf("want %.1f/s within %.0f %%", c.perSecond, 100*c.tolerance)
					}
				}
			})
		})
	}
}

// TestHang: a hanging drive completes nothing, not even what its cache could take, and everything afterwards.
func TestHang(t *testing.T) {
	for _, dilation := range []float64{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			d := newDrive(t.Context(), diskBytes)
			d.control(command{Verb: verbDilate, Value: dilation})
			d.control(command{Verb: verbHang})
			var done atomic.Int64
			for _, do := range []func(){func() { d.read(0, 4096) }, func() { d.write(0, 4096) }, d.flush} {
				go func() { do(); done.Add(1) }()
			}
			time.Sleep(time.Hour)
			during := done.Load()
			held := d.control(command{Verb: verbResume}).Held
			time.Sleep(time.Second)
			if during != 0 || held != 3 || done.Load() != 3 {
				t.Errorf("dilation %g: %d done during the hang, %d held, %d done", dilation, during, held, done.Load())
			}
		})
	}
}
