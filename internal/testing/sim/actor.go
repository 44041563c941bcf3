package sim

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/wire"
)

// actor is a user of the cluster: the real client library, and its own random stream that decides what it does next.
type actor struct {
	*client.Client
	*stream
	w    *World
	id   uint64
	made uint64       // tokens
	home eggs.InodeID // the volume in which it works; 0: none

	holds  bool                      // leases: it answers queries from its cache
	leased map[eggs.ShardID][]uint64 // ids for files
}

// client returns a client whose messages carry a name of its own.
func (w *World) client(name uint64) *actor {
	return w.filteredClient(name, func(m wire.Message) wire.Message { return m })
}

// filteredClient returns a client whose responses pass through a filter.
func (w *World) filteredClient(name uint64, filter func(wire.Message) wire.Message) *actor {
	return w.newActor(name, client.Options{
		Dial: func(context.Context, string, string) (net.Conn, error) {
			return nil, eggs.E("sim.Dial", eggs.Unavailable, "there are no sockets")
		},
		Local: func(ctx context.Context, _ wire.Method, req wire.Message) (wire.Message, error) {
			m, err := w.send(ctx, message{name, groupOf(req), req})
			return filter(m), err
		},
	})
}

func (w *World) newActor(name uint64, o client.Options) *actor {
	o.Router, o.Self, o.Clock = w.routes, self, w.now
	o.Schedule = func(op uint64) { w.scheduleOperation(name, op) }
	// New draws the ids of the holder and of the registrations at one instant. If they were equal, their streams of
	// recalls would replace each other.
	var draws atomic.Uint64
	var started atomic.Bool
	o.Random = func() uint64 {
		if !started.Load() {
			return w.seed.of('r', name, uint64(w.now()), draws.Add(1))
		}
		return w.seed.of('r', name, uint64(w.now()))
	}
	c, err := client.New(o)
	if err != nil {
		panic(err)
	}
	started.Store(true)
	return &actor{
		Client: c, stream: &stream{seed: w.seed, id: w.seed.of('a', name)}, w: w, id: name,
		leased: map[eggs.ShardID][]uint64{},
	}
}

// groupOf returns the group that a request is for.
func groupOf(m wire.Message) eggs.GroupID {
	switch q := m.(type) {
	case *wire.ShardRequest:
		return eggs.GroupID(q.Shard)
	case *wire.ShardQuery:
		return eggs.GroupID(q.Shard)
	case *wire.Heartbeat: // the client then asks the leaders of the other shards
		return eggs.GroupID(q.Shards[0])
	}
	return eggs.CDCGroup
}

// think waits a little, as users do between two operations.
func (c *actor) think() bool {
	d := time.Duration(c.next() % uint64(8*time.Millisecond))
	if c.to(30) == 0 {
		d *= 100
	} else if c.w.seed.hasSnapshots() {
		d *= 30
	}
	return backoff.Sleep(c.w.ctx, d)
}

// checkError ends the run when an operation fails with a kind that no caller should ever get.
func (c *actor) checkError(what string, err error) {
	switch eggs.KindOf(err) {
	case eggs.Other, eggs.Corrupt, eggs.Invalid, eggs.Permission, eggs.Unsupported, eggs.TooLarge, eggs.IO,
		eggs.Version:
		if err != nil && !c.w.over() {
			c.w.fault(39, "client %d: %s was answered: %v", c.id, what, err)
		}
	}
}

// token returns a number that no other file, symlink or directory of the run has. The new inode carries it as its
// owner (UID).
func (c *actor) token() uint64 {
	c.made++
	return c.id<<16 | c.made
}

// noteCreate notes that the inode with a token may exist, unless its creation was refused.
func (c *actor) noteCreate(token uint64, err error) {
	if err == nil || eggs.KindOf(err) == eggs.Indeterminate {
		c.w.mu.Lock()
		defer c.w.mu.Unlock()
		c.w.mayExist[token] = true
	}
}

// change sends verbs to the shard of a directory.
func (c *actor) change(dir eggs.InodeID, verbs ...*wire.Verb) error {
	_, err := c.Shard(c.w.ctx, dir.Shard(), verbs...)
	return err
}

// end closes the client. If the cluster is unavailable for long, Close loses acknowledged changes and reports that. The
// history is then not linearizable.
func (c *actor) end() {
	if c.Close() != nil {
		c.w.mu.Lock()
		defer c.w.mu.Unlock()
		c.w.lost = true
	}
}

// create creates a small file in one request.
func (c *actor) create(dir eggs.InodeID, name string, token uint64, absent bool) (replaced uint64, err error) {
	verbs := c.creation(dir, name, token)
	verbs[2].GetLinkFile().IfAbsent = absent
	reply, err := c.Shard(c.w.ctx, dir.Shard(), verbs...)
	if err != nil {
		return 0, err
	}
	return reply.Results[2].GetLinked().GetReplaced(), nil
}

// creation returns the verbs that create a small file. The last one links it.
func (c *actor) creation(dir eggs.InodeID, name string, token uint64) []*wire.Verb {
	data := contentOf(token)
	return []*wire.Verb{
		{Verb: &wire.Verb_Construct{Construct: &wire.Construct{
			Id: c.lease(dir.Shard()), Mode: 0o644, Uid: uint32(token), Dir: uint64(dir), Name: name,
		}}},
		{Verb: &wire.Verb_AddInline{AddInline: &wire.AddInline{Data: data, Crc: crcOf(data)}}},
		{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{Dir: uint64(dir), Name: name}}},
	}
}

// lease returns a file id that is leased to this client, or 0 for the shard to choose one. Ids are leased a few at a
// time, and are valid as long as their session.
func (c *actor) lease(shard eggs.ShardID) (id uint64) {
	if c.to(3) > 0 {
		return 0
	}
	if len(c.leased[shard]) == 0 {
		reply, err := c.Shard(c.w.ctx, shard, &wire.Verb{Verb: &wire.Verb_LeaseIds{LeaseIds: &wire.LeaseIds{Count: 3}}})
		if c.checkError("lease", err); err != nil {
			return 0
		}
		c.leased[shard] = reply.Results[0].GetIdsLeased().GetIds()
	}
	id, c.leased[shard] = c.leased[shard][0], c.leased[shard][1:]
	return id
}

// newPlace returns an unused name in any directory, which may have been removed.
func (c *actor) newPlace() place { return c.placeIn(c.anyDir()) }

func (c *actor) placeIn(dir eggs.InodeID) place {
	return place{dir, fmt.Sprintf("%d-%d", c.id, c.token()&0xffff)}
}

func (c *actor) anyDir() eggs.InodeID { return c.dirOf(c.home) }

// dirOf returns a directory of a volume that exists or did. It prefers recent ones, so that clients contend.
func (c *actor) dirOf(volume eggs.InodeID) eggs.InodeID {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	dirs := c.w.volumes.dirs[volume]
	n := len(dirs)
	if n > 5 && c.to(3) > 0 {
		return dirs[n-1-c.to(5)]
	}
	return dirs[c.to(n)]
}
