package client

import (
	"context"
	"io"

	"eggsfs/eggs"
	"eggsfs/internal/client/attribution"
	"eggsfs/internal/client/fileread"
	"eggsfs/internal/client/readqueue"
	"eggsfs/wire"
)

// newReads connects package fileread to the client.
func (c *Client) newReads() *fileread.Client {
	return fileread.New(fileread.Config{
		RPC: c.rpc, Blocks: c.blocks, Timeout: c.o.Timeout, Logger: c.log, Query: c.Query, MinHole: minHole,
		Cache: c.leased != nil, Listing: c.cachedListing, ExtraMemory: c.extraMemory() / 2,
		List: func(ctx context.Context, dir eggs.InodeID, limit int) (eggs.InodeID, error) {
			_, owner, _, err := c.ReadDirFiles(ctx, dir, 0, limit)
			return owner, err
		},
		ReportBad: func(ctx context.Context, b *wire.BadBlock) error { return ReportBad(ctx, c, b) },
		Holes: func(ctx context.Context, id eggs.InodeID) func(int64) int64 {
			var holes []Hole
			if a, err := c.direct.stat(ctx, id); err == nil {
				holes = a.Holes
			}
			return func(off int64) int64 { return holeAt(holes, off) }
		},
	})
}

// cachedListing implements fileread.Config.Listing.
func (c *Client) cachedListing(dir eggs.InodeID, limit int) []fileread.Listed {
	h := c.leased.holder.Load()
	cached, end, _, _ := cacheOf(h).List(uint64(dir), 0, limit)
	if !end {
		return nil
	}
	all := make([]fileread.Listed, len(cached))
	for i, e := range cached {
		file := Entry{Target: eggs.InodeID(e.Target), Anchor: eggs.InodeID(e.Anchor), Attr: e.Attr}
		if file.Attr == nil && !file.Target.IsDir() {
			h.fillCached(&file)
		}
		all[i] = fileread.Listed{Name: e.Name, ID: file.Target, Ino: file.Target.Ino(), Size: -1}
		if a := file.Attr; a != nil {
			all[i].ID, all[i].Ino, all[i].Size = a.ID, a.Ino(), a.Size
		} else if e.Anchor != 0 {
			all[i].Size = 0 // a stub has no content
		}
	}
	return all
}

// reader is a Reader and a Viewer.
type reader struct {
	*fileread.Reader
	load *attribution.File
	use  *readqueue.Use // may be nil
}

func (r reader) ReadAt(p []byte, off int64) (int, error) {
	return r.ReadAtContext(context.Background(), p, off)
}

// ReadAtContext is ReadAt that ends with ctx, for mounts.
func (r reader) ReadAtContext(ctx context.Context, p []byte, off int64) (int, error) {
	n, err := r.ReadInto(ctx, p, off, nil)
	r.load.AddRead(n)
	return n, err
}

// Close implements Reader.
func (r reader) Close() error {
	r.use.End()
	return r.Reader.Close()
}

// Open opens a finished file for reading. For the Target of a hard link it opens the current version. The file
// counts as read until the reader is closed: see Config.NoAtime.
func (c *Client) Open(ctx context.Context, id eggs.InodeID) (Reader, error) {
	return c.open(ctx, id, c.readQueue)
}

// OpenNoAtime is Open, but leaves the access time alone.
func (c *Client) OpenNoAtime(ctx context.Context, id eggs.InodeID) (Reader, error) {
	return c.open(ctx, id, nil)
}

// OpenNoAtime opens a file of a client or a view, and leaves its access time alone. A view of the past always does.
func OpenNoAtime(ctx context.Context, from API, id eggs.InodeID) (Reader, error) {
	type live interface {
		OpenNoAtime(context.Context, eggs.InodeID) (Reader, error)
	}
	if c, ok := from.(live); ok {
		return c.OpenNoAtime(ctx, id)
	}
	return from.Open(ctx, id)
}

// open records the read in queue, which may be nil.
func (c *Client) open(ctx context.Context, id eggs.InodeID, queue *readqueue.Queue) (Reader, error) {
	if id.Kind() != eggs.KindFile {
		kind := eggs.Invalid
		if id.IsDir() {
			kind = eggs.IsDir
		}
		return nil, fail("Open", id, "", kind)
	}
	if c.writeBehind != nil {
		c.writeBehind.cachePending(id)
	}
	var r *fileread.Reader
	err := c.onVersion(ctx, id, func(id eggs.InodeID) (err error) {
		r, err = c.reads.Open(ctx, id)
		return err
	})
	if err != nil {
		return nil, err
	}
	queue.Note(r.File(), r.Atime())
	return reader{r, c.load.Open(ctx, id), queue.Begin(r.File)}, nil
}

// View is the result of a zero-copy read. It must be released after use.
type View struct {
	Slices [][]byte // in file order
	lent   fileread.View
}

// Viewer is a Reader that supports zero-copy reads. The readers of a Client implement it.
type Viewer interface {
	// View reads like ReadAt, but uses p only for bytes that are not already in memory. A view shorter than p means the
	// end of the file.
	View(p []byte, off int64) (*View, error)
}

var _ Viewer = reader{}

// View implements Viewer.
func (r reader) View(p []byte, off int64) (*View, error) {
	return r.ViewContext(context.Background(), p, off)
}

// ViewContext is View that ends with ctx, for mounts.
func (r reader) ViewContext(ctx context.Context, p []byte, off int64) (*View, error) {
	v := &View{}
	if _, err := r.ReadInto(ctx, p, off, &v.lent); err != nil && err != io.EOF {
		v.Release()
		return nil, err
	}
	v.Slices = v.lent.Slices
	r.load.AddRead(v.Len())
	return v, nil
}

// Len returns the number of bytes.
func (v *View) Len() (n int) {
	for _, s := range v.Slices {
		n += len(s)
	}
	return n
}

// Release frees the memory. The slices must not be used any more.
func (v *View) Release() {
	v.lent.Release()
	v.Slices = nil
}

// ReportBad tells a file's shard of a block that is missing or corrupt. The shard's leader verifies the block, counts
// the file in the cluster's status, and repairs it.
func ReportBad(ctx context.Context, c Operator, b *wire.BadBlock) error {
	_, err := c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(eggs.InodeID(b.File).Shard()),
		Query: &wire.ShardQuery_ReportBad{ReportBad: &wire.ReportBad{Blocks: []*wire.BadBlock{b}}},
	})
	return err
}

// AnticipateOpen announces that Open will probably follow for a finished file, with the context that Open will get.
// If the client's recent files had up to 4 MiB and were read to their ends, it starts to fetch this one, and returns a
// function to call if Open does not follow. Canceling ctx does not end the fetch.
func (c *Client) AnticipateOpen(ctx context.Context, id eggs.InodeID) (unread func()) {
	return c.reads.Anticipate(ctx, id)
}
