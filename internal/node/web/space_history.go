package web

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
	"eggsfs/internal/metrics"
	"eggsfs/wire"
)

// spaceKept is how long the samples of space are kept: a week shows the weekly pattern, in 500 KiB for each class.
const spaceKept = 7 * 24 * time.Hour

// spaceSample is the state of a storage class at one time.
type spaceSample struct {
	at             time.Time
	free, capacity uint64
	grown          int64 // bytes since the first sample; disks that come, go or are resized add nothing
}

// spaceHistory is how full the cluster's disks were since this node started. It is safe for concurrent use.
type spaceHistory struct {
	mu      sync.Mutex
	disks   map[uint64]*wire.RouteDisk // of the last sample
	classes map[uint32][]spaceSample   // the latest last
	present []uint32                   // the classes in the last sample
	safe    map[uint32]health.Outlook  // of the last sample
}

// RecordSpace adds the disks of a cluster map to the history of space. The node calls it once a minute, with the root's
// span policy.
func (s *Server) RecordSpace(now time.Time, routes *wire.Routes, policy eggs.SpanPolicy) {
	s.space.record(now, routes, policy)
}

func (h *spaceHistory) record(now time.Time, routes *wire.Routes, policy eggs.SpanPolicy) {
	routes = health.ExpectedDisks(routes)
	safe := health.Outlooks(routes, policy)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.safe = safe
	disks, sums := map[uint64]*wire.RouteDisk{}, map[uint32]spaceSample{}
	for _, d := range routes.Disks {
		if d.Capacity == 0 {
			continue
		}
		sum := sums[d.Class]
		sum.free += d.Free
		sum.capacity += d.Capacity
		sum.grown += growth(h.disks[d.Id], d)
		sums[d.Class] = sum
		disks[d.Id] = d
	}
	h.disks = disks
	if h.classes == nil {
		h.classes = map[uint32][]spaceSample{}
	}
	h.present = slices.Sorted(maps.Keys(sums))
	for class, sum := range sums {
		sum.at = now
		all := since(h.classes[class], now.Add(-spaceKept))
		if len(all) > 0 {
			sum.grown += all[len(all)-1].grown
		}
		h.classes[class] = append(all, sum)
	}
}

// growth returns how many bytes of free space a disk has lost, or 0 if it is new or resized.
func growth(was, is *wire.RouteDisk) int64 {
	const jitter = 0.01 // ZFS and btrfs estimate their capacity
	if math.Abs(float64(was.GetCapacity())/float64(is.Capacity)-1) > jitter {
		return 0
	}
	return int64(was.Free) - int64(is.Free)
}

// of returns the samples of a class. They are read-only.
func (h *spaceHistory) of(class uint32) []spaceSample {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clip(h.classes[class])
}

// since returns the samples from a time on.
func since(all []spaceSample, from time.Time) []spaceSample {
	i, _ := slices.BinarySearchFunc(all, from, func(s spaceSample, t time.Time) int { return s.at.Compare(t) })
	return all[i:]
}

// SpaceWarnings warns of the storage classes whose safe space will soon end, at the rate of the last six hours and also
// at that of the last hour. So the warning ends soon after an import.
func (s *Server) SpaceWarnings() (all []*wire.Problem) {
	h := &s.space
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, class := range h.present {
		samples := h.classes[class]
		long, short := trendOf(samples, 6*time.Hour), trendOf(samples, time.Hour)
		rate := min(long.rate, short.rate)
		if long.over < time.Hour || rate <= 0 {
			continue
		}
		free, o, what := samples[len(samples)-1].free, h.safe[class], "disks will be full"
		if o.Unusable() > o.Raw/10 { // less is the usual difference between disks
			what = "the safe space will be used up"
		}
		if seconds := float64(free-min(free, o.Unusable())) / rate; seconds < metrics.FullInDays*86400 {
			all = append(all, &wire.Problem{
				Code: health.CodeDisksFillUp, Subject: display.Class(class),
				What:  fmt.Sprintf("%s in %s", what, display.Age(time.Duration(seconds)*time.Second)),
				Doing: "the status page has the forecast; free space or add disks (docs/runbook/disk-full.md)",
			})
		}
	}
	return all
}
