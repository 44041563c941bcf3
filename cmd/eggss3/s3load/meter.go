package main

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"eggsfs/internal/machine"
)

// result is the measurement of one action, as `eggs bench -o json` has it.
type result struct {
	Action string  `json:"action"`
	Count  int     `json:"count"`
	Rate   float64 `json:"per_second"`
	P50    float64 `json:"p50_ms"`
	P99    float64 `json:"p99_ms"`
	CPU    float64 `json:"cpu_ms_each"`
}

// meter counts what was done, how long it took, and the CPU time of the servers meanwhile.
type meter struct {
	pids  string
	begin time.Time
	cpu   float64

	mu    sync.Mutex
	took  []time.Duration
	count int
}

func newMeter(pids string) *meter { return &meter{pids: pids, begin: time.Now(), cpu: cpuOf(pids)} }

func (m *meter) since() time.Duration { return time.Since(m.begin) }

func (m *meter) add(took time.Duration, n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.took = append(m.took, took)
	m.count += n
}

func (m *meter) result(action string) result {
	took := m.since().Seconds()
	slices.Sort(m.took)
	at := func(part float64) float64 {
		if len(m.took) == 0 {
			return 0
		}
		return m.took[int(part*float64(len(m.took)-1))].Seconds() * 1000
	}
	return result{
		Action: action, Count: m.count, Rate: float64(m.count) / took, P50: at(0.5), P99: at(0.99),
		CPU: (cpuOf(m.pids) - m.cpu) * 1000 / float64(max(m.count, 1)),
	}
}

// cpuOf is the CPU time that processes have used so far, in seconds.
func cpuOf(pids string) (total float64) {
	for text := range strings.FieldsSeq(pids) {
		pid, _ := strconv.Atoi(text)
		used, _ := machine.CPUTime(pid) // the process may have ended
		total += used.Seconds()
	}
	return total
}
