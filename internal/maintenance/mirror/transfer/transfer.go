package transfer

import (
	"context"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/private"
	"eggsfs/internal/lru"
	"eggsfs/internal/maintenance/treesync"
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
	// SourceBase and ReplicaBase are the snapshots of the last round. They are zero in a first round and in a resync.
	SourceBase, ReplicaBase treesync.Tree
	// Outdated lists the files of SourceBase that the last round could not read, so that ReplicaBase lacks them.
	Outdated []eggs.InodeID
	Rate     int64 // bytes per second from the source; 0: no limit
	Resync   bool  // keep a file of the replica only if its blocks exist
}

// Content is the treesync.Content of a round. It is safe for concurrent use.
type Content struct {
	cfg    Config
	limit  limiter
	memory *semaphore.Weighted
	dirs   lru.Cache[string, eggs.InodeID] // of ReplicaBase, by path

	transferred, shared atomic.Int64
}

var _ treesync.Recognizer = (*Content)(nil)

// New returns the Content of a round.
func New(cfg Config) *Content {
	dirs := lru.New[string, eggs.InodeID](cachedDirs)
	return &Content{cfg: cfg, limit: newLimiter(cfg.Rate), memory: semaphore.NewWeighted(Memory), dirs: dirs}
}

// Transferred returns the bytes of content that have been read from the source.
func (c *Content) Transferred() int64 { return c.transferred.Load() }

// Shared returns the bytes of content that have been taken from the replica's base instead.
func (c *Content) Shared() int64 { return c.shared.Load() }

// Create implements treesync.Content.
func (c *Content) Create(ctx context.Context, f *treesync.File, o client.CreateOptions) (client.Writer, error) {
	crc, inline, err := c.inspect(ctx, f)
	if err != nil {
		return nil, err
	}
	if o.MaxSpan, err = c.spanLimit(ctx, f); err != nil {
		return nil, err
	}
	w, err := c.fromBase(ctx, f, o, crc)
	if w != nil || err != nil && !isBadBase(err) {
		return w, err
	}
	w, err = c.assemble(ctx, &assembly{file: f, want: crc, inline: inline}, o)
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
	if hardDisks, err := private.Of(c.cfg.Replica).WritesToHardDisks(ctx, f.Dir); !hardDisks {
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

// fromBase writes a file with the help of the base. It returns nil if that has nothing of it.
func (c *Content) fromBase(ctx context.Context, f *treesync.File, o client.CreateOptions, crc uint32) (
	client.Writer, error,
) {
	switch {
	case c.cfg.ReplicaBase.Root == 0 || c.cfg.SourceBase.Root == 0 || f.Source.Size == 0:
		return nil, nil
	case f.Kind == treesync.Renamed:
		return c.copyFromBase(ctx, f, f.OldPath, o, crc)
	case f.KeepsInode():
		return c.copyFromBase(ctx, f, f.Path, o, crc)
	}
	return c.writeVersion(ctx, f, o, crc)
}

// withMemory calls create once there is memory for writing n bytes. The result keeps it until it is closed or aborted.
func (c *Content) withMemory(ctx context.Context, n int64, create func() (client.Writer, error)) (
	client.Writer, error,
) {
	weight := min(copiesHeld*min(n, streamMemory), streamMemory)
	if err := c.memory.Acquire(ctx, weight); err != nil {
		return nil, err
	}
	release := sync.OnceFunc(func() { c.memory.Release(weight) })
	w, err := create()
	if err != nil {
		release()
		return nil, err
	}
	return countedWriter{w, release}, nil
}

// countedWriter is a writer whose buffers count towards Memory.
type countedWriter struct {
	client.Writer
	release func()
}

func (w countedWriter) Close(ctx context.Context) (eggs.InodeID, error) {
	defer w.release()
	return w.Writer.Close(ctx)
}

func (w countedWriter) Abort() {
	defer w.release()
	w.Writer.Abort()
}
