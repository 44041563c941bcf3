package client

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/client/rpc"
	"eggsfs/wire"
)

// Limits of writers.
const (
	// keepAliveAfter is less than the idle time after which shards expire files under construction (2 h)
	// and sessions (1 h).
	keepAliveAfter = 20 * time.Minute
	scrapTimeout   = 5 * time.Second // if the request fails, the file expires at its deadline
)

// writer implements Writer. Its content is a spanStream, its attributes are pendingAttrs, and a claim keeps its
// directory and, if it was created exclusively, its name.
type writer struct {
	c           *Client
	dir         eggs.InodeID
	shard       eggs.ShardID
	keepOpen    bool         // see CreateOptions.KeepOpen
	mustReplace eggs.InodeID // see CreateOptions.Replaces
	version     versionOptions
	ctx         context.Context
	cancel      context.CancelFunc
	spans       spanStream // guarded by wmu and mu; see there

	// wmu serializes appending, saving and closing. It is locked before mu.
	wmu     sync.Mutex
	charged writerCharge

	// mu guards the rest. It is never held while waiting for the network.
	mu          sync.Mutex
	state       writerState
	err         error // the first error; it is permanent
	linkErr     error // of a deferred link
	sess        *rpc.Session
	id          eggs.InodeID
	cookie      []byte // nil until the shard has constructed the file
	idMaybeUsed bool   // a request that uses id has an unknown outcome
	pinned      bool   // no other file may get id
	isHolder    bool   // other files may share its own spans
	name        string
	attrs       pendingAttrs
	claim       *registration.Claim // of its name, or of an earlier or later one; may be nil
	ifAbsent    bool                // see CreateOptions.IfAbsent
	freeSince   eggs.Time           // see CreateOptions.FreeSince
	succession  Succession
	replacing   eggs.InodeID // in state linkPending: the file that has the name until the link is committed
	keptAlive   time.Time    // time of the last keepAlive
}

type writerState uint8

const (
	writing     writerState = iota
	linkPending             // Close has returned, and write-behind will link the file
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
	if o.Special != (eggs.Special{}) && !o.Special.Valid() {
		return nil, eggs.E("", eggs.Invalid, "unknown type of special file")
	}
	f, err := c.effective(ctx, dir)
	if err != nil {
		return nil, err
	}
	w := &writer{
		c: c, dir: dir, shard: dir.Shard(), name: name, keepOpen: o.KeepOpen, keptAlive: time.Now(),
		mustReplace: o.Replaces, ifAbsent: o.IfAbsent, freeSince: o.FreeSince,
		version: versionOptions{o.ObjectLock, o.Origin},
	}
	if o.Beside != 0 && c.SharesSpans() {
		w.shard = o.Beside.Shard()
	}
	if w.version != (versionOptions{}) {
		if err := c.CheckObjectLocks(ctx); err != nil {
			return nil, err
		}
	}
	if err := w.beginCharge(ctx, f, o.Charge); err != nil {
		return nil, err
	}
	w.spans = newSpanStream(w, f)
	w.attrs = newPendingAttrs(o)
	w.shareClaim(o.Continues)
	if err := w.renew(ctx); err != nil {
		w.claim.Leave()
		w.endCharge()
		return nil, err
	}
	if o.Exclusive && !w.hasReservedName() || w.claim == nil && !o.Unregistered {
		if err := w.register(ctx, registration.Target{Dir: dir, Name: name, Exclusive: o.Exclusive}); err != nil {
			w.claim.Leave()
			returnID(w.sess, w.id)
			w.endCharge()
			return nil, err
		}
	}
	w.ctx, w.cancel = context.WithCancel(c.ctx)
	c.files.addWriter(w)
	return w, nil
}

// renew gets a session and, if the file is not constructed yet, an id that is leased in it.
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
			w.id, w.attrs.ID = id, id
		}
		w.mu.Unlock()
		return nil
	}
}

// nextSession returns the session for the file's next request. A new writer that shares a name which is reserved in a
// session uses that one, since the shard refuses the name to all others.
func (w *writer) nextSession(ctx context.Context) (*rpc.Session, error) {
	w.mu.Lock()
	c, first := w.claim, w.sess == nil
	w.mu.Unlock()
	if first && c != nil && c.Session != nil && !c.Session.Dead() {
		return c.Session, nil
	}
	return w.c.rpc.Session(ctx, w.shard.Group())
}

// request sends verbs in the file's session. If the session expired before they were applied, it gets a new session,
// and a new id unless the file is constructed. It then calls verbs again.
func (w *writer) request(ctx context.Context, verbs func() []*wire.Verb) (*wire.ShardReply, error) {
	return w.requestFor(ctx, nil, verbs)
}

// requestFor is request on behalf of a pending write-behind change, if that is not nil. Such a file cannot move to
// another session, because programs already know its id.
func (w *writer) requestFor(ctx context.Context, op *pendingOp, verbs func() []*wire.Verb) (*wire.ShardReply, error) {
	for try := 0; ; try++ {
		w.mu.Lock()
		ch, v := shardChange{shard: w.shard, session: w.sess, pending: op}, verbs()
		if len(v) > 0 && v[len(v)-1].GetLinkFile() != nil && w.hasReservedName() {
			ch.claim = w.claim
		}
		w.mu.Unlock()
		reply, err := w.c.commit(ctx, ch, v...)
		if err != nil && !notApplied(reply, err) {
			w.mu.Lock()
			w.idMaybeUsed = true
			w.mu.Unlock()
		}
		if eggs.KindOf(err) != eggs.BadSession || try == 2 || op != nil {
			return reply, err
		}
		if err := w.renew(ctx); err != nil {
			return nil, err
		}
	}
}

// notApplied reports whether a failed request certainly had no effect: the shard refused it, or was never reached.
func notApplied(reply *wire.ShardReply, err error) bool {
	switch k := eggs.KindOf(err); k {
	case eggs.Indeterminate, eggs.Corrupt:
		return false
	default:
		return reply != nil || rpc.Retryable(k) || k == eggs.BadSession || k == eggs.Evicted || k == eggs.Exist
	}
}

// fileRef identifies the file in a verb. 0 means the file that the same request constructs. mu is held.
func (w *writer) fileRef() uint64 {
	if w.cookie == nil {
		return 0
	}
	return uint64(w.id)
}

// constructed stores the cookie from the reply to a request that began with Construct.
func (w *writer) constructed(reply *wire.ShardReply) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cookie != nil {
		return nil
	}
	r, err := resultOf[*wire.Result_Constructed](reply, 0)
	if err != nil {
		return err
	}
	if eggs.InodeID(r.Constructed.Id) != w.id || len(r.Constructed.Cookie) == 0 {
		return eggs.E("client.Write", eggs.Corrupt, "another file was constructed")
	}
	w.cookie, w.spans.adopts = r.Constructed.Cookie, r.Constructed.Adopts
	return nil
}

// ID is the file's inode. It changes only if the session that leased it is lost before the first request about the
// file, which takes an hour without requests.
func (w *writer) ID() eggs.InodeID {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.id
}

// Size is the bytes appended so far.
func (w *writer) Size() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.spans.size()
}

// Write appends. A full span is encoded and uploaded in the background.
func (w *writer) Write(p []byte) (int, error) {
	w.wmu.Lock()
	defer w.wmu.Unlock()
	n := 0
	for len(p) > 0 {
		if err := w.usable(); err != nil {
			return n, fail("Write", w.ID(), "", err)
		}
		w.spans.reserveBuffer(w.spans.fill + len(p))
		k := w.spans.append(p)
		n += k
		p = p[k:]
		if w.spans.fill >= w.spans.limit {
			if err := w.spans.sendSpan(); err != nil {
				return n, fail("Write", w.ID(), "", err)
			}
		}
	}
	return n, nil
}

// usable returns why no more can be written. wmu is held.
func (w *writer) usable() error {
	if u := w.spans.last; u != nil && u.finished() && u.err != nil {
		w.setError(u.err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.state != writing {
		return eggs.E("client.Write", eggs.ReadOnly, "the file is closed")
	}
	return w.err
}

// setError keeps the first error, and returns it.
func (w *writer) setError(err error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err == nil {
		w.err = err
	}
	return w.err
}

// Attr is what the file would be if closed now.
func (w *writer) Attr() Attr {
	w.mu.Lock()
	defer w.mu.Unlock()
	a := w.attrs.Attr
	a.Size, a.Holes = w.spans.size(), slices.Clone(w.spans.holes)
	return a
}

// SetAttr changes what the file will have at Close.
func (w *writer) SetAttr(s SetAttr) { w.setAttrAt(s, eggs.TimeOf(time.Now())) }

func (w *writer) setAttrAt(s SetAttr, now eggs.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.attrs.set(s, now, w.state == linkPending)
}

// SetXattrs replaces the extended attributes that the file will have at Close.
func (w *writer) SetXattrs(x map[string][]byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.attrs.Xattrs = maps.Clone(x)
}

// Rename changes the name that Close will give.
func (w *writer) Rename(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.name = name
}

// keepAlive sends a small request, so that the file and its session do not expire.
func (w *writer) keepAlive() {
	ctx, cancel := context.WithTimeout(w.ctx, w.c.o.Timeout)
	defer cancel()
	if w.wmu.TryLock() { // otherwise it is being written
		if u := w.spans.last; u != nil && u.finished() {
			_ = w.spans.attachSpans() // scratch files expire too; an error is kept in w.err
		}
		w.wmu.Unlock()
	}
	_, err := w.request(ctx, func() []*wire.Verb {
		if w.cookie == nil {
			return nil // an empty request keeps the session
		}
		return []*wire.Verb{setAttrVerb(&wire.SetAttr{
			Id: uint64(w.id), Cookie: w.cookie, Set: setMode, Mode: w.attrs.Mode,
		})}
	})
	if err != nil {
		w.c.log.Warn("an open file may expire", "file", w.ID(), "err", err)
	}
}
