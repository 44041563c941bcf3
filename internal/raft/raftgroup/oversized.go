package raftgroup

import (
	"maps"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
)

// oversizedMemory is how long a host remembers that a snapshot did not fit. Only another transfer can show that it fits
// now, and that may cost the sender gigabytes.
const oversizedMemory = time.Hour

// oversized records the groups whose last snapshot was refused for lack of space.
type oversized struct {
	mu sync.Mutex
	at map[eggs.GroupID]time.Time
}

// note records how the staging of a snapshot ended.
func (o *oversized) note(g eggs.GroupID, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if err == nil {
		delete(o.at, g)
	} else if eggs.KindOf(err) == eggs.NoSpace {
		if o.at == nil {
			o.at = map[eggs.GroupID]time.Time{}
		}
		o.at[g] = time.Now()
	}
}

// Oversized returns the groups whose snapshot did not fit into the data directory within the last hour, in order.
func (h *Host) Oversized() []eggs.GroupID {
	o := &h.oversized
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.at, func(_ eggs.GroupID, at time.Time) bool { return time.Since(at) > oversizedMemory })
	return slices.Sorted(maps.Keys(o.at))
}
