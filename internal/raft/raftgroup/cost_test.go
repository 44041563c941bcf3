package raftgroup

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/eggs"
)

// settledNodes starts three processes with all groups, and lets the elections end.
func settledNodes(b *testing.B) *processes {
	ps := newProcesses(b, 3, eggs.Groups)
	ps.start(ps.nodes...)
	ps.writable()
	time.Sleep(5 * time.Second)
	return ps
}

// usage returns the processor time and the resident memory of all nodes.
func (ps *processes) usage() (cpu time.Duration, mebibytes float64) {
	for _, c := range ps.nodes {
		s := c.stat(false)
		cpu += s.CPU
		mebibytes += float64(s.RSS) / 1024
	}
	return cpu, mebibytes
}

// BenchmarkIdleCost reports what three idle nodes cost. An iteration is one second.
func BenchmarkIdleCost(b *testing.B) {
	ps := settledNodes(b)
	before, _ := ps.usage()
	for b.Loop() {
		time.Sleep(time.Second)
	}
	after, memory := ps.usage()
	b.ReportMetric(100*float64(after-before)/float64(b.Elapsed()), "%core")
	b.ReportMetric(memory, "MiB")
}

// BenchmarkLoadCost reports what three nodes do with one writer for each group. An iteration is one second.
func BenchmarkLoadCost(b *testing.B) {
	ps := settledNodes(b)
	before, _ := ps.usage()
	var writes, medians atomic.Int64
	for b.Loop() {
		var all sync.WaitGroup
		for _, c := range ps.nodes {
			all.Go(func() {
				var n, median int64
				if _, err := fmt.Sscan(c.ask("load 1", 10*time.Second), &n, &median); err != nil {
					b.Error(err)
				}
				writes.Add(n)
				medians.Add(median)
			})
		}
		all.Wait()
	}
	after, memory := ps.usage()
	b.ReportMetric(float64(writes.Load())/b.Elapsed().Seconds(), "writes/s")
	b.ReportMetric(float64((after-before).Microseconds())/float64(writes.Load()), "cpu-µs/write")
	b.ReportMetric(float64(medians.Load())/float64(b.N*len(ps.nodes)), "p50-µs")
	b.ReportMetric(memory, "MiB")
}
