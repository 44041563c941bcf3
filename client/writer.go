package client

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/erasure"
	"eggsfs/internal/rpc"
	"eggsfs/wire"
)

// Limits of writers.
const (
	// maxWriteSpan bounds a span in bytes. A stream holds at most one span that is being filled, one that is encoded,
	// one on its way, and the parity of the last two: 4 spans, with two parity blocks to four. spansHeld leaves room
	// for padding. When writeMemory is not enough for all streams, their spans become shorter.
	maxWriteSpan = 32 << 20
	minWriteSpan = 4 << 20 // shorter spans cost too many requests; a file up to this size is no stream
	writeMemory  = 225 << 20
	spansHeld    = 9 / 2.0
	firstBuffer  = 16 << 10 // bytes of a new file's buffer; it grows fourfold
	// keepAliveAfter is less than the time after which shards forget what is idle: files under construction and
	// reserved names after 2 h, sessions after 1 h.
	keepAliveAfter = 20 * time.Minute
	scrapTime      = 5 * time.Second // for telling the shard; if that fails, the file's deadline does the same
)

// writer is a Writer.
type writer struct {
	c         *Client
	dir       eggs.InodeID
	shard     eggs.ShardID
	policy    eggs.Policies
	byDefault bool          // policy.Span is the default
	quotas    []*quotaCache // of the quotas above it
	spanMax   int
	successor eggs.InodeID // the file that it must replace; 0: any, or none
	ctx       context.Context
	cancel    context.CancelFunc

	// wmu serialises appending, saving and closing. It is taken before mu.
	wmu      sync.Mutex
	upload   *spanUpload // of the last span; nil before the first
	older    *spanUpload // of the span before that
	reader   *reader     // of what is certified, for ReadAt; nil until needed
	charged  usage       // what it counts for in quotas
	replaces *usage      // what it replaces; nil before that was asked for

	// mu guards the rest. It is never held while waiting for the network.
	mu          sync.Mutex
	sess        *rpc.Session
	id          eggs.InodeID
	cookie      []byte // once constructed
	name        string
	attr        Attr
	mtimeSet    bool   // set by the caller
	mtimeSent   bool   // construct named an mtime
	atimeSet    bool   // likewise
	atimeSent   bool   // construct named an atime
	set         uint32 // bits of attributes changed since construct
	buf         *erasure.Buffer
	fill        int           // bytes in buf
	limit       int           // bytes at which the span is full
	stream      bool          // counted in Client.streams
	start       int64         // offset of buf in the file
	adopts      bool          // the cluster lets spans be written ahead
	unsettled   []*spanUpload // that have begun, and that the file has not got yet, in order
	has         int64         // bytes that the file has got
	err         error         // of a span; sticks
	holes       []Hole        // long runs of zeros, in order
	succession  Succession    // of which file it is the next version
	idMaybeUsed bool          // a request that uses id got no answer
	pinned      bool          // no other file may get id
	state       writerState
	replacing   eggs.InodeID // leaving: the file that has the name until then
	keptAlive   time.Time    // when keepAlive was called last
	res         *reservation // of its name, or of one that it had or will have; nil: none
}

type writerState uint8

const (
	writing writerState = iota
	leaving             // Close has returned, and the file is behind
	closed
	aborted
)

// Create starts a file that gets its name at Close.
func (c *Client) Create(ctx context.Context, dir eggs.InodeID, name string, o CreateOptions) (
	Writer, error,
) {
	w, err := c.create(ctx, dir, name, o)
	if err != nil {
		return nil, failIn("Create", dir, name, err)
	}
	return w, nil
}

func (c *Client) create(ctx context.Context, dir eggs.InodeID, name string, o CreateOptions) (
	*writer, error,
) {
	if err := eggs.CheckName(name); err != nil {
		return nil, err
	}
	if !dir.IsDir() {
		return nil, eggs.NotDir
	}
	f, err := c.effective(ctx, dir)
	if err != nil {
		return nil, err
	}
	p := f.p
	w := &writer{
		c: c, dir: dir, shard: dir.Shard(), name: name, policy: p, quotas: f.quotas, keptAlive: time.Now(),
		successor: o.Replaces, byDefault: f.defaultSpans,
	}
	// Most files that are opened for writing do not stay empty, and few programs look at what close(2) returns. So a
	// full quota refuses the file now: it is asked for one byte.
	if err := w.charge(ctx, 1, false); err != nil {
		return nil, err
	}
	w.spanMax = eggs.MaxInline
	if n := len(p.Span); n > 0 {
		w.spanMax = int(max(min(p.Span[n-1].MaxSize, maxWriteSpan), eggs.PageSize))
	}
	w.limit = w.spanMax
	now := eggs.TimeOf(time.Now())
	w.attr = Attr{
		Mode: o.Mode, UID: o.UID, GID: o.GID, Mtime: now, Atime: now, Ctime: now,
		Transient: true,
	}
	if o.Mtime != 0 {
		w.attr.Mtime, w.mtimeSet = o.Mtime, true
	}
	w.shareReservation(o.Continues)
	if err := w.renew(ctx); err != nil {
		w.leaveReservation()
		w.endCharge(false)
		return nil, err
	}
	if o.Exclusive && w.res == nil {
		if err := w.reserve(ctx, reservedName{dir, name}); err != nil {
			returnID(w.sess, w.id)
			w.endCharge(false)
			return nil, err
		}
	}
	w.ctx, w.cancel = context.WithCancel(c.ctx)
	c.files.addWriter(w)
	return w, nil
}

// renew takes a session and, when nothing is constructed yet, an id in it.
func (w *writer) renew(ctx context.Context) error {
	ctx, cancel := w.c.limit(ctx)
	defer cancel()
	for try := 0; ; try++ {
		s, err := w.nextSession(ctx)
		if err != nil {
			return err
		}
		w.mu.Lock()
		constructed := w.cookie != nil
		w.mu.Unlock()
		var id eggs.InodeID
		if !constructed {
			id, err = w.c.takeID(ctx, s)
		}
		if eggs.KindOf(err) == eggs.BadSession && try < 3 {
			continue
		}
		if err != nil {
			return err
		}
		w.mu.Lock()
		w.sess = s
		if !constructed {
			w.id, w.attr.ID = id, id
		}
		w.mu.Unlock()
		return nil
	}
}

// nextSession returns the session for the file's next request. A new writer that shares a reservation takes the session
// of that, since the shard refuses the name to all others.
func (w *writer) nextSession(ctx context.Context) (*rpc.Session, error) {
	w.mu.Lock()
	r, first := w.res, w.sess == nil
	w.mu.Unlock()
	if r != nil && first {
		if s := w.c.reserved.session(r); s != nil && !s.Dead() {
			return s, nil
		}
	}
	return w.c.rpc.Session(ctx, w.shard.Group())
}

// request sends verbs in the file's session. If the session ended before they were sent, it takes another one, and
// another id for a file that has only a leased one. It calls verbs anew then.
func (w *writer) request(ctx context.Context, verbs func() []*wire.Verb) (*wire.ShardReply, error) {
	return w.requestFor(ctx, nil, verbs)
}

// requestFor is request on behalf of a pending write-behind change, if that is not nil. Such a file cannot move to
// another session, because programs already know its id.
func (w *writer) requestFor(ctx context.Context, pending *late, verbs func() []*wire.Verb) (*wire.ShardReply, error) {
	for try := 0; ; try++ {
		w.mu.Lock()
		s := w.sess
		v := verbs()
		w.mu.Unlock()
		reply, err := w.c.shardFor(ctx, pending, w.shard, s, v...)
		if err != nil && !notDone(reply, err) {
			w.mu.Lock()
			w.idMaybeUsed = true
			w.mu.Unlock()
		}
		if eggs.KindOf(err) != eggs.BadSession || try == 2 || pending != nil {
			return reply, err
		}
		if err := w.renew(ctx); err != nil {
			return nil, err
		}
	}
}

// notDone reports whether an error says that nothing was done: the shard refused, or was never reached.
func notDone(reply *wire.ShardReply, err error) bool {
	switch k := eggs.KindOf(err); k {
	case eggs.Indeterminate, eggs.Corrupt:
		return false
	default:
		return reply != nil || rpc.Retryable(k) || k == eggs.BadSession
	}
}

// ID is the file's inode. It changes only if the session that leased it is lost before the first request about the
// file, which takes an hour of silence.
func (w *writer) ID() eggs.InodeID {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.id
}

// Size is the bytes appended so far.
func (w *writer) Size() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.start + int64(w.fill)
}

// Attr is what the file would be if closed now.
func (w *writer) Attr() Attr {
	w.mu.Lock()
	defer w.mu.Unlock()
	a := w.attr
	a.Size, a.Holes = w.start+int64(w.fill), slices.Clone(w.holes)
	return a
}

// SetAttr changes what the file will have at Close.
func (w *writer) SetAttr(s SetAttr) { w.setAttrAt(s, eggs.TimeOf(time.Now())) }

func (w *writer) setAttrAt(s SetAttr, now eggs.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s.apply(&w.attr, now)
	w.mtimeSet = w.state == leaving || (w.mtimeSet || s.Mtime != nil) && !s.MtimeNow
	w.atimeSet = w.state == leaving || (w.atimeSet || s.Atime != nil) && !s.AtimeNow
	w.set |= setAttrOf(0, s).Set & (setMode | setUID | setGID)
}

// SetXattrs says which extended attributes the file will have at Close.
func (w *writer) SetXattrs(x map[string][]byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.attr.Xattrs = maps.Clone(x)
}

// Rename changes the name that Close will give.
func (w *writer) Rename(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.name = name
}

// keepAlive sends something small, so that neither the file nor its session nor the reservation of its name expires.
func (w *writer) keepAlive() {
	ctx, cancel := context.WithTimeout(w.ctx, w.c.o.Timeout)
	defer cancel()
	if w.wmu.TryLock() { // otherwise it is being written
		if u := w.upload; u != nil && u.finished() {
			_ = w.settle() // scratch files expire, too; an error sticks
		}
		w.wmu.Unlock()
	}
	_, err := w.request(ctx, func() []*wire.Verb {
		if w.cookie == nil {
			return nil // an empty request keeps the session
		}
		return []*wire.Verb{{Verb: &wire.Verb_SetAttr{SetAttr: &wire.SetAttr{
			Id: uint64(w.id), Cookie: w.cookie, Set: setMode, Mode: w.attr.Mode,
		}}}}
	})
	if err = errors.Join(err, w.renewReservation()); err != nil {
		w.c.log.Warn("an open file may expire", "file", w.ID(), "err", err)
	}
}
