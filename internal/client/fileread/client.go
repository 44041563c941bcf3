package fileread

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/blockio"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/lru"
	"eggsfs/internal/lru/capacity"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// Config configures a Client. All fields are required.
type Config struct {
	RPC     *rpc.Client // closing it ends all readers
	Blocks  *blockio.Client
	Timeout time.Duration // how long a read may make no progress
	Logger  *slog.Logger
	MinHole int64 // bytes of the shortest span that may be a hole
	// ExtraMemory is added to the budget for read-ahead, in bytes. The longest window grows in proportion.
	ExtraMemory int64

	// Cache enables the span cache and the prefetching of files. Open may then succeed for a file that was destroyed.
	Cache bool
	// Listing returns the entries of a directory in the order of their hashes, if they are known without a request and
	// are at most limit. Otherwise it returns nil. They need not be current.
	Listing func(dir eggs.InodeID, limit int) []Listed
	// List fetches the first entries of a directory for Listing, unless they are known, and returns its parent.
	List func(ctx context.Context, dir eggs.InodeID, limit int) (parent eggs.InodeID, err error)

	Query     func(context.Context, *wire.ShardQuery) (*wire.ShardAnswer, error)
	ReportBad func(context.Context, *wire.BadBlock) error

	// Holes fetches a file's holes. The result returns how many bytes from an offset on belong to the same hole.
	Holes func(context.Context, eggs.InodeID) func(off int64) int64
}

// Client holds what the readers of one cluster share. It is safe for concurrent use.
type Client struct {
	cfg     Config
	rpc     *rpc.Client
	blocks  *blockio.Client
	budget  budget
	inline  inlineFiles
	reports badReports
	spans   *spanCache                     // nil without Config.Cache
	scans   lru.Cache[eggs.InodeID, *scan] // by directory

	wholeReads   atomic.Int32          // consecutive files of up to wholeFile bytes that were read from start to end
	wholeStreams atomic.Int32          // the same for larger files
	stopsEarly   atomic.Bool           // the last large file of which earlyRun bytes were read was not read whole
	inOrder      [sortKeys]atomic.Bool // the last directory was read in that order
	walking      atomic.Bool           // a treeWalk is running

	mu         sync.Mutex
	readers    map[*Reader]struct{}
	prefetched map[eggs.InodeID]*prefetched
}

// New returns a Client.
func New(cfg Config) *Client {
	c := &Client{cfg: cfg, rpc: cfg.RPC, blocks: cfg.Blocks, readers: map[*Reader]struct{}{}}
	c.scans, c.prefetched = lru.New[eggs.InodeID, *scan](capacity.Of(maxScans)), map[eggs.InodeID]*prefetched{}
	c.budget.size = readAheadBudget + cfg.ExtraMemory
	if cfg.Cache {
		c.spans = newSpanCache()
	}
	c.reports.reported = lru.New[uint64, time.Time](capacity.Of(maxReported))
	c.inline.contents = lru.New[eggs.InodeID, []byte](inlineMemory/inlineOverhead + 1)
	return c
}

// Budget returns how many bytes the read-ahead of all readers may still take.
func (c *Client) Budget() int64 { return c.budget.free() }

// FlushReports waits briefly for the reports of bad blocks that are being sent.
func (c *Client) FlushReports() { c.reports.flush() }

// FreeIdle frees old spans, and what was read ahead but has not been used recently.
func (c *Client) FreeIdle(now time.Time) {
	c.spans.expire(now)
	c.expirePrefetched(now.Add(-readerIdle))
	c.mu.Lock()
	all := slices.Collect(maps.Keys(c.readers))
	c.mu.Unlock()
	for _, r := range all {
		r.ahead.expire(now.Add(-readerIdle))
	}
}

func (c *Client) add(r *Reader) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readers[r] = struct{}{}
}

func (c *Client) remove(r *Reader) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.readers, r)
}

// limit ends a call that makes no progress for the client's timeout.
func (c *Client) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	return progress.WithTimeout(ctx, c.cfg.Timeout)
}

// fail adds the operation and the file to err.
func fail(op string, id eggs.InodeID, err error) error {
	return &eggs.Error{Op: "client." + op, Inode: id, Err: err}
}
