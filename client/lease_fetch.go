package client

import (
	"context"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/lease"
	"eggsfs/wire"
)

// Concurrent callers that miss one directory share its fetch through the cache: they wait for the first one's request,
// and then read under the lease that it has brought. No caller gets the reply to another's request, which may be older
// than its own call. If there is no lease, or the first caller has given up, each sends its own request.

const (
	// sharedFetchWait is how long a caller waits for another's request, which may be stuck.
	sharedFetchWait = time.Second
	// maxUnsharedDirs bounds leased.unshared. An entry takes 100 bytes.
	maxUnsharedDirs = 4096
)

// dirQuery is what a caller needs of a directory, as in wire.Browse.
type dirQuery struct {
	dir   eggs.InodeID
	name  string
	after uint64
	limit int
}

// readOrFetch reports a hit if read, which queries the cache, has a valid result. Otherwise it is holder.browse.
func (l *leased) readOrFetch(ctx context.Context, h *holder, q dirQuery, read func() (lease.State, time.Duration)) (
	got *wire.Browsed, hit bool, err error,
) {
	if h.hit(ctx, q.dir, read) {
		return nil, true, nil
	}
	// With write-behind a fetch may wait for pending changes, which may have to read the directory.
	if l.c.writeBehind == nil && !l.unshared.Contains(q.dir) {
		waitCtx, cancel := context.WithTimeout(ctx, sharedFetchWait)
		defer cancel()
		if end := l.fetches.BeginOrWait(waitCtx, q.dir); end != nil {
			defer end()
		}
		if state, _ := read(); state == lease.Hit {
			return nil, true, nil
		}
	}
	got, err = h.browse(ctx, &wire.Browse{Dir: uint64(q.dir), Name: q.name, After: q.after, Limit: uint32(q.limit)})
	if isWhole := got.GetLease() != nil && got.End && !got.Only && q.after == 0; isWhole {
		l.unshared.Remove(q.dir)
	} else if err == nil {
		l.unshared.Add(q.dir, struct{}{})
	}
	return got, false, err
}
