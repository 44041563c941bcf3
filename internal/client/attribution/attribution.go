// Package attribution counts a client's metadata requests and its transfers by actor and volume, for "eggs top".
//
// It sends no request to find a volume: it remembers those of the inodes in recent replies. Mounts do not use it, since
// they know the caller of each system call.
package attribution

import (
	"context"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/lru"
	"eggsfs/internal/lru/capacity"
	"eggsfs/internal/model/actor"
	"eggsfs/internal/model/load"
	"eggsfs/internal/model/verbs"
	"eggsfs/wire"
)

// maxInodes is how many inodes' volumes are remembered, at about 130 bytes each: several pages of listings.
const maxInodes = 32768

// Counter counts for one client. It is safe for concurrent use.
type Counter struct {
	Meter *load.Meter

	disabled atomic.Bool
	volumes  lru.Cache[eggs.InodeID, eggs.InodeID] // values as in load.Key
}

// New returns a counter with a new meter.
func New() *Counter {
	return &Counter{Meter: load.NewMeter(), volumes: lru.New[eggs.InodeID, eggs.InodeID](capacity.Of(maxInodes))}
}

// Disable stops the counting. Others may still use the meter.
func (c *Counter) Disable() { c.disabled.Store(true) }

// Note records the volume in an inode's attributes.
func (c *Counter) Note(id, volume eggs.InodeID) {
	if id != 0 && !c.disabled.Load() {
		c.volumes.Add(id, load.VolumeOf(volume))
	}
}

func (c *Counter) volumeOf(id eggs.InodeID) eggs.InodeID {
	if id == eggs.Root {
		return id
	}
	volume, _ := c.volumes.Get(id)
	return volume
}

func (c *Counter) keyOf(ctx context.Context, id eggs.InodeID) load.Key {
	if f, ok := ctx.Value(fileKey{}).(*File); ok {
		return f.key
	}
	who, ok := actor.From(ctx)
	if !ok {
		who = actor.Self()
	}
	return load.Key{Actor: who, Volume: c.volumeOf(id)}
}

// Begin counts a request until end is called with its reply, or with nil. end is nil if the request does not count.
func (c *Counter) Begin(ctx context.Context, req wire.Message) (end func(reply wire.Message)) {
	if _, background := req.(*wire.Heartbeat); background || c.disabled.Load() {
		return nil
	}
	id := subjectOf(req)
	op := c.Meter.Begin(c.keyOf(ctx, id), time.Now())
	return func(reply wire.Message) {
		if answer, ok := reply.(*wire.ShardAnswer); ok {
			c.learn(id, answer)
		}
		if op.Volume == 0 {
			op.Volume = c.volumeOf(id)
		}
		op.End()
	}
}

// subjectOf returns an inode that a request is about, or 0.
func subjectOf(req wire.Message) eggs.InodeID {
	var touched []verbs.Touch
	switch r := req.(type) {
	case *wire.ShardQuery:
		if ids := r.GetStat().GetIds(); len(ids) > 0 {
			return eggs.InodeID(ids[0])
		}
		return eggs.InodeID(max(r.GetLookup().GetDir(), r.GetReadDir().GetDir(), r.GetBrowse().GetDir(),
			r.GetListSnapshots().GetDir(), r.GetGetSpans().GetFile()))
	case *wire.ShardRequest:
		touched = verbs.Touched(r.Verbs)
	case *wire.CdcRequest:
		touched, _ = verbs.TouchedByOperation(r)
	}
	if len(touched) == 0 {
		return 0
	}
	return eggs.InodeID(touched[0].Inode)
}

// learn records the volumes that the answer to a query about an inode shows.
func (c *Counter) learn(id eggs.InodeID, answer *wire.ShardAnswer) {
	switch a := answer.Answer.(type) {
	case *wire.ShardAnswer_Stat:
		c.noteAttrs(a.Stat.GetAttrs()...)
		for _, b := range a.Stat.GetLeased() {
			c.noteAttrs(b.GetDir())
		}
	case *wire.ShardAnswer_Lookup:
		c.noteEntries(id, a.Lookup)
	case *wire.ShardAnswer_ReadDir:
		c.noteEntries(id, a.ReadDir.GetEntries()...)
	case *wire.ShardAnswer_Browse:
		c.noteAttrs(a.Browse.GetDir())
		c.noteEntries(id, a.Browse.GetEntries()...)
	}
}

func (c *Counter) noteAttrs(attrs ...*wire.Attr) {
	for _, a := range attrs {
		c.Note(eggs.InodeID(a.GetId()), eggs.InodeID(a.GetVolume()))
	}
}

// noteEntries uses that an entry is in the volume of its directory, unless it is the root of one. Volumes do not nest.
func (c *Counter) noteEntries(dir eggs.InodeID, entries ...*wire.Entry) {
	volume := c.volumeOf(dir)
	for _, e := range entries {
		a, target := e.GetAttr(), eggs.InodeID(e.GetTarget())
		if volume == 0 && a != nil && a.Volume != a.Id {
			volume = load.VolumeOf(eggs.InodeID(a.Volume))
			c.Note(dir, volume)
		}
		mayBeVolume := target.IsDir() && volume == eggs.Root
		if a != nil {
			c.Note(target, eggs.InodeID(a.Volume))
		} else if volume != 0 && !mayBeVolume {
			c.Note(target, volume)
		}
	}
}

// File counts the work on an open file for its opener. A nil File counts nothing.
type File struct {
	meter *load.Meter
	key   load.Key
}

type fileKey struct{}

// Open returns the File for an inode, or for a new file in a directory.
func (c *Counter) Open(ctx context.Context, id eggs.InodeID) *File {
	if c.disabled.Load() {
		return nil
	}
	return &File{c.Meter, c.keyOf(ctx, id)}
}

// Context returns a context whose requests count for the file.
func (f *File) Context(ctx context.Context) context.Context {
	if f == nil {
		return ctx
	}
	return context.WithValue(ctx, fileKey{}, f)
}

// AddRead counts bytes that the opener has read.
func (f *File) AddRead(n int) {
	if f != nil {
		f.meter.Add(f.key, load.Bytes{Read: uint64(n)})
	}
}

// AddWritten counts bytes that the opener has written.
func (f *File) AddWritten(n int) {
	if f != nil {
		f.meter.Add(f.key, load.Bytes{Written: uint64(n)})
	}
}
