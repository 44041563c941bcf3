package main

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// gcPercent trades memory for time: a mount's heap is small, and at the default of 100 it would be collected
	// several times a second.
	gcPercent = 400
	// heapHeadroom is the bytes that the client's spans and read-ahead and the kernel's requests usually take, beside
	// the files under construction (--memory). With gcPercent alone, garbage could be four times as much as all that
	// together: near this limit it is collected earlier.
	heapHeadroom = 352 << 20
	// streamHeadroom is the part of heapHeadroom for streams to hard disks. They may also use as much as --memory.
	streamHeadroom = 288 << 20
	// cacheHeadroom is the bytes that copies take on their way to the cache's disk, and the list of them.
	cacheHeadroom = 48 << 20
	// extraProcs is added to GOMAXPROCS. Three goroutines wait in read(2) of the kernel's requests, and each keeps a
	// processor. While no other one is idle, the runtime takes theirs back, wakes a thread for each, and checks again
	// every 20 µs.
	extraProcs = 4
	// restTime is how long the daemon must have had little to do before it gives memory back, and restBytes how much it
	// may have asked for meanwhile.
	restTime  = 20 * time.Second
	restBytes = 16 << 20
)

// tune sets what the environment does not.
func (s *settings) tune() {
	if os.Geteuid() == 0 {
		if err := lowerOOMScore(oomScoreFile); err != nil {
			s.log.Info("the mount is not protected from the OOM killer: that needs CAP_SYS_RESOURCE", "err", err)
		}
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		limit := heapHeadroom + s.mount.TotalMemory
		if s.mount.CacheDir != "" {
			limit += cacheHeadroom
		}
		debug.SetMemoryLimit(limit)
		go followHeap(limit)
	}
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + extraProcs)
	}
}

// followHeap keeps the memory limit above the live heap. Hundreds of threads that read have more buffers in flight than
// heapHeadroom covers, and the collector would then run without a pause.
func followHeap(least int64) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	limit := least
	for range time.Tick(time.Second) {
		metrics.Read(live)
		if want := max(least, int64(live[0].Value.Uint64())*5/4); want != limit {
			limit = want
			debug.SetMemoryLimit(limit)
		}
	}
}

// rest gives memory back to the system whenever the daemon has come to rest after work, until done is closed.
func rest(done <-chan struct{}) {
	every := time.NewTicker(restTime)
	defer every.Stop()
	asked := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	var before uint64
	for worked := false; ; {
		select {
		case <-done:
			return
		case <-every.C:
		}
		metrics.Read(asked)
		now := asked[0].Value.Uint64()
		busy := now-before > restBytes
		before = now
		if worked && !busy {
			runtime.GC() // pools keep their buffers through one collection
			debug.FreeOSMemory()
		}
		worked = busy
	}
}
