package transfer

import (
	"context"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/lru"
	"eggsfs/internal/maintenance/loss"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/model/share"
)

// Limits of memory, in bytes. The garbage collector may double the sum.
const (
	// maxSpan is half of what a client writes by default, so that two large files fit. It does not apply to hard disks,
	// for which the client holds fewer spans instead.
	maxSpan = 16 << 20
	// streamMemory is what a large file holds: its spans with their parity, and the read-ahead.
	streamMemory = maxSpan*9/2 + 16<<20
	// copiesHeld is how often a smaller file is in memory: fetched, in the copy buffer, as a span, and as parity.
	copiesHeld = 4
	// Memory leaves room for small files beside two large ones. It is also the StreamMemory of the replica's client.
	Memory = 2*streamMemory + 16<<20
)

// Config describes one round.
type Config struct {
	Source, Replica *client.Client
	Volume          eggs.InodeID // the replica
	// SourceBase and ReplicaBase are the snapshots of the last round. They are zero in a first round and in a resync.
	SourceBase, ReplicaBase treesync.Tree
	// Outdated lists the files of SourceBase that the last round could not read, so that ReplicaBase lacks them.
	Outdated []eggs.InodeID
	Rate     int64 // bytes per second from the source; 0: no limit

	Lost   *loss.Survey  // of the replica; may be nil. A file that it knows to be lost is neither kept nor shared
	Prober *loss.Checker // of the replica, in a resync: a file is kept only if its blocks exist

	Interrupted bool // an earlier attempt may have left partial files
}

// Content is the treesync.Content of a round. It is safe for concurrent use.
type Content struct {
	cfg    Config
	limit  limiter
	memory *semaphore.Weighted
	dirs   lru.Cache[string, eggs.InodeID] // of ReplicaBase, by path

	relatives map[eggs.InodeID]baseFile // by a holder whose spans they have
	siblings  siblings
	partials  partials

	transferred, shared atomic.Int64
}

var _ treesync.Recognizer = (*Content)(nil)

// New returns the Content for the changes of a round. ctx must have the mirror's token.
func New(ctx context.Context, cfg Config, changes *treesync.Changes) (*Content, error) {
	c := &Content{
		cfg: cfg, limit: newLimiter(cfg.Rate), memory: semaphore.NewWeighted(Memory),
		dirs: lru.New[string, eggs.InodeID](cachedDirs), relatives: map[eggs.InodeID]baseFile{},
		siblings: siblings{first: map[eggs.InodeID]*sibling{}},
		partials: partials{bySource: map[eggs.InodeID]eggs.InodeID{}},
	}
	if cfg.Interrupted {
		if err := c.findPartials(ctx, changes); err != nil {
			return nil, err
		}
	}
	if !c.hasBase() {
		return c, nil
	}
	return c, c.findRelatives(ctx, changes)
}

func (c *Content) hasBase() bool { return c.cfg.ReplicaBase.Root != 0 && c.cfg.SourceBase.Root != 0 }

// Transferred returns the bytes of content that have been read from the source.
func (c *Content) Transferred() int64 { return c.transferred.Load() }

// Shared returns the bytes of content that have been taken from other files of the replica instead.
func (c *Content) Shared() int64 { return c.shared.Load() }

// job is a file that has to be written.
type job struct {
	*treesync.File
	options client.CreateOptions
	crc     uint32
	inline  []byte         // see inspect
	extents []share.Extent // at the source, if it may have relatives
}

// Create implements treesync.Content.
func (c *Content) Create(ctx context.Context, f *treesync.File, o client.CreateOptions) (_ client.Writer, err error) {
	if f.Replaces == nil || f.Source.Size > f.Replaces.Size { // a quota would refuse only the end of the transfer
		if err := f.CheckQuotas(ctx, c.cfg.Replica); err != nil {
			return nil, err
		}
	}
	j := &job{File: f, options: o}
	if j.crc, j.inline, err = c.inspect(ctx, f); err != nil {
		return nil, err
	}
	if j.options.MaxSpan, err = c.spanLimit(ctx, f); err != nil {
		return nil, err
	}
	ways := []func(context.Context, *job) (client.Writer, error){c.fromSameInode, c.fromRelative, c.withSiblings}
	for _, way := range ways {
		if w, err := way(ctx, j); w != nil || err != nil && !isBadBase(err) {
			return w, err
		}
	}
	return c.fromSource(ctx, j)
}

// fromSource transfers a file.
func (c *Content) fromSource(ctx context.Context, j *job) (client.Writer, error) {
	w, err := c.assemble(ctx, &assembly{file: j.File, want: j.crc, inline: j.inline}, j.options)
	if err == errMismatch {
		err = unreadable{err}
	}
	return w, err
}

// spanLimit returns client.CreateOptions.MaxSpan for a file.
func (c *Content) spanLimit(ctx context.Context, f *treesync.File) (int, error) {
	whole := int(min(f.Source.Size+1, eggs.MaxSpan)) // a span that is full would be uploaded before Close
	if whole <= maxSpan {
		return whole, nil
	}
	if hardDisks, err := c.cfg.Replica.WritesToHardDisks(ctx, f.Dir); !hardDisks {
		return maxSpan, err
	}
	return whole, nil
}

// inspect returns the CRC of a file of the source, and its content if that has come with its spans.
func (c *Content) inspect(ctx context.Context, f *treesync.File) (crc uint32, inline []byte, err error) {
	err = retryTimeouts(ctx, func() (_ bool, err error) {
		if crc, inline, err = treesync.Inspect(ctx, c.cfg.Source, f.Source); err != nil {
			err = c.sourceError(ctx, f, 0, err)
		}
		return false, err
	})
	return crc, inline, err
}

// withMemory calls create once there is memory for writing n bytes. The result keeps it until it is closed or aborted.
func (c *Content) withMemory(ctx context.Context, n int64, create func() (client.Writer, error)) (
	client.Writer, error,
) {
	weight := min(copiesHeld*min(n, streamMemory), streamMemory)
	if err := c.memory.Acquire(ctx, weight); err != nil {
		return nil, err
	}
	release := func(eggs.InodeID) { c.memory.Release(weight) }
	w, err := create()
	if err != nil {
		release(0)
		return nil, err
	}
	return &watchedWriter{Writer: w, onEnd: release}, nil
}

// watchedWriter is a writer that reports its end: with the id of the linked file, or with 0.
type watchedWriter struct {
	client.Writer
	onEnd func(eggs.InodeID)
	once  sync.Once
}

func (w *watchedWriter) Close(ctx context.Context) (eggs.InodeID, error) {
	replaced, err := w.Writer.Close(ctx)
	id := w.ID()
	if err != nil {
		id = 0
	}
	w.once.Do(func() { w.onEnd(id) })
	return replaced, err
}

func (w *watchedWriter) Abort() {
	w.Writer.Abort()
	w.once.Do(func() { w.onEnd(0) })
}
