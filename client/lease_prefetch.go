package client

import (
	"eggsfs/eggs"
	"eggsfs/internal/model/lease"
	"eggsfs/wire"
)

// Limits of prefetching.
const (
	subdirThreshold = 4    // misses before prefetching starts; "cd a/b/c" stays below it
	subdirWindow    = 1024 // entries that are searched for subdirectories

	nameThreshold    = 8       // misses in a large directory before prefetching starts
	namesPerMiss     = 256     // names prefetched per miss; both cost about the same
	maxPrefetchNames = 125_000 // per directory: half of the cache
	maxMissedDirs    = 64      // large directories whose misses are counted
)

// subdirScan detects a program that stats the subdirectories of a directory one by one, as ls -l does. Each has its
// attributes in another shard, so those that follow in the listing are leased together in advance.
type subdirScan struct {
	dir     eggs.InodeID
	misses  int // of subdirectories of dir
	leasing bool
}

// subdirMissed counts a miss of a subdirectory's attributes. After several it prefetches those that follow.
func (h *holder) subdirMissed(dir eggs.InodeID, after uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.subdirs.dir != dir {
		h.subdirs.dir, h.subdirs.misses = dir, 0
	}
	if h.subdirs.misses++; h.subdirs.misses <= subdirThreshold || h.subdirs.leasing {
		return
	}
	h.subdirs.leasing = h.c.spawn(func() {
		defer func() {
			h.mu.Lock()
			h.subdirs.leasing = false
			h.mu.Unlock()
		}()
		list, _, state, _ := cacheOf(h).List(uint64(dir), after, subdirWindow)
		if state != lease.Hit {
			return
		}
		var ids []eggs.InodeID
		for _, e := range list {
			if id := eggs.InodeID(e.Target); id.IsDir() && len(ids) < maxLeaseBatch {
				ids = append(ids, id)
			}
		}
		ctx, cancel := h.c.limit(h.c.ctx)
		defer cancel()
		_, _ = h.layer.statMany(ctx, ids) // after a failure they are fetched on demand
	})
}

// missedDir is a large directory in which names are looked up one by one.
type missedDir struct {
	misses  int
	names   int // listed so far
	listing bool
}

// nameMissed counts a miss in a large directory. After several it prefetches the listing, in proportion to the misses.
func (h *holder) nameMissed(dir eggs.InodeID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	m, ok := h.misses.Get(dir)
	if !ok {
		m = &missedDir{}
		h.misses.Add(dir, m)
	}
	m.misses++
	want := min(m.misses*namesPerMiss, maxPrefetchNames) - m.names
	if m.misses < nameThreshold || m.listing || want < namesPerMiss {
		return
	}
	m.names += want
	m.listing = h.c.spawn(func() {
		h.prefetchNames(dir, want)
		h.mu.Lock()
		defer h.mu.Unlock()
		m.listing = false
	})
}

// prefetchNames extends the cached listing of a directory by n names, which may take several answers.
func (h *holder) prefetchNames(dir eggs.InodeID, n int) {
	ctx, cancel := h.c.limit(h.c.ctx)
	defer cancel()
	for after, more := cacheOf(h).Listed(uint64(dir)); more && n > 0; after, more = cacheOf(h).Listed(uint64(dir)) {
		got, _ := h.browse(ctx, &wire.Browse{Dir: uint64(dir), After: after, Limit: uint32(n)})
		if got.GetLease() == nil || len(got.Entries) == 0 {
			return // names are then fetched on demand
		}
		n -= len(got.Entries)
	}
}
