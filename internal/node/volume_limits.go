package node

import (
	"context"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// Limits of the enforcement of volumes' limits.
const (
	// limitsMaxAge is how old a volume's usage may be while its root's shard answers. It is read again from
	// limitsRefreshAge on, so that a steady stream of requests never waits.
	limitsMaxAge     = 2 * time.Second
	limitsRefreshAge = 1500 * time.Millisecond
	// limitsWait is how long requests wait for the root's shard, counted from the query. It outlasts an election.
	limitsWait = time.Second
	// limitsTimeout ends a query. For so long after a failure, requests don't wait for the next one.
	limitsTimeout = 5 * time.Second
	// limitsRetry is the pause between a failure and the next query.
	limitsRetry = 500 * time.Millisecond
	// maxCachedVolumes bounds the cache. Only removed volumes can make it larger than wire.MaxVolumes.
	maxCachedVolumes = 2 * wire.MaxVolumes
	// toleranceDivisor puts enforcement 5 % above a limit. Clients stop at the limit, where write(2) can report it.
	toleranceDivisor = 20
)

// volumeLimits caches which limits each volume has exceeded.
//
// While a root's shard does not answer, the last answer stays in force. Without one, the node's replica of that shard
// decides. Without that too, the volume is not limited until the shard answers. Refusing would make the volume's other
// shards unavailable and protect little, since the usage of no volume in that shard is updated meanwhile.
type volumeLimits struct {
	ctx   context.Context // ends the queries
	stat  func(context.Context, eggs.InodeID) (*wire.VolumeStatus, error)
	local func(eggs.InodeID) *wire.VolumeStatus

	mu      sync.Mutex
	volumes map[eggs.InodeID]*cachedLimits
}

// cachedLimits is the state of one volume.
type cachedLimits struct {
	confinement *wire.Confinement // nil before the first answer; immutable
	read        time.Time         // when the query for that began
	failed      time.Time         // when the last query failed; zero after an answer
	query       chan struct{}     // closed when the running query ends; nil: there is none
	waitUntil   time.Time         // for that query
}

// confinementOf returns the confinement for a request of a key that is confined to a volume. It is read-only. Only a
// mutation needs the limits, and waits for them for at most limitsWait.
func (l *volumeLimits) confinementOf(ctx context.Context, volume eggs.InodeID, req wire.Message) *wire.Confinement {
	switch req.(type) {
	case *wire.ShardRequest, *wire.CdcRequest:
	default:
		return &wire.Confinement{Volume: uint64(volume)}
	}
	l.mu.Lock()
	e, now := l.entry(volume), time.Now()
	if e.query == nil && now.Sub(e.read) >= limitsRefreshAge && now.Sub(e.failed) >= limitsRetry {
		e.query, e.waitUntil = make(chan struct{}), now.Add(limitsWait)
		if now.Sub(e.failed) < limitsTimeout {
			e.waitUntil = now
		}
		go l.refresh(volume, e, now)
	}
	if query, wait := e.query, e.waitUntil.Sub(now); query != nil && wait > 0 && now.Sub(e.read) >= limitsMaxAge {
		l.mu.Unlock()
		select {
		case <-query:
		case <-time.After(wait):
		case <-ctx.Done():
		}
		l.mu.Lock()
	}
	c := e.confinement
	l.mu.Unlock()
	if c == nil {
		return confine(volume, l.local(volume))
	}
	return c
}

// entry returns that of a volume. A new one may replace the one that was read longest ago. l.mu is held.
func (l *volumeLimits) entry(volume eggs.InodeID) *cachedLimits {
	if e := l.volumes[volume]; e != nil {
		return e
	}
	if l.volumes == nil {
		l.volumes = map[eggs.InodeID]*cachedLimits{}
	}
	if len(l.volumes) >= maxCachedVolumes {
		var oldest eggs.InodeID
		for id, e := range l.volumes {
			if oldest == 0 || e.read.Before(l.volumes[oldest].read) {
				oldest = id
			}
		}
		delete(l.volumes, oldest)
	}
	l.volumes[volume] = &cachedLimits{}
	return l.volumes[volume]
}

// refresh runs the query of an entry. It does not depend on the request that started it, which others share.
func (l *volumeLimits) refresh(volume eggs.InodeID, e *cachedLimits, begun time.Time) {
	ctx, cancel := progress.WithTimeout(l.ctx, limitsTimeout)
	defer cancel()
	v, err := l.stat(ctx, volume)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		e.failed = time.Now()
	} else {
		e.confinement, e.read, e.failed = confine(volume, v), begun, time.Time{}
	}
	close(e.query)
	e.query = nil
}

// confine returns the confinement to a volume with this usage. v may be nil.
func confine(volume eggs.InodeID, v *wire.VolumeStatus) *wire.Confinement {
	over := func(used, limit uint64) bool {
		return limit != 0 && used > limit && used-limit >= limit/toleranceDivisor
	}
	return &wire.Confinement{
		Volume:     uint64(volume),
		OverBytes:  over(v.GetBytes(), v.GetMaxBytes()),
		OverFiles:  over(v.GetFiles(), v.GetMaxFiles()),
		OverStored: over(v.GetStored(), v.GetMaxStored()),
	}
}
