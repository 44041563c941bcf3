package sim

import (
	"cmp"
	"context"
	"net"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// holder returns a client that leases directories and serves queries from its cache. Its process is occasionally
// paused, some responses are delayed, and recalls are delayed or lost.
func (w *World) holder(name uint64) *actor {
	c := w.newActor(name, w.holderOptions(name))
	c.holds = true
	return c
}

func (w *World) holderOptions(name uint64) client.Options {
	s := wire.NewServer(wire.ServerConfig{
		Hello: func() *wire.Hello { return wire.NewHello(1, self, "sim") },
	})
	s.HandleStream(wire.MethodWatchRecalls, func(
		ctx context.Context, body []byte, _ *wire.Hello, send func(wire.Message) error,
	) error {
		return w.watchRecalls(ctx, name, record[wire.WatchRecalls](body), send)
	})
	w.mu.Lock()
	w.servers = append(w.servers, s)
	w.mu.Unlock()
	o := client.Options{
		Lease: true, WriteBehind: writesBehind(name),
		Dial: func(_ context.Context, _, alpn string) (net.Conn, error) {
			if alpn != wire.ALPNRPC || w.over() {
				return nil, eggs.E("sim.Dial", eggs.Unavailable, "there are no disks")
			}
			here, there := net.Pipe()
			go s.ServeConn(there)
			return here, nil
		},
		Local: func(ctx context.Context, _ wire.Method, req wire.Message) (wire.Message, error) {
			if q, ok := req.(*wire.KeepLeases); ok && q.OnlyAnswer {
				w.acknowledge(name, q)
				return &wire.KeptLeases{}, nil
			}
			return w.holderSends(ctx, name, req)
		},
	}
	return o
}

// scheduleOperation delays a write-behind operation until an instant of its own. The operations of a batch would
// otherwise race for the sequence numbers of their session. The seed decides their order.
func (w *World) scheduleOperation(holder, op uint64) {
	// The instant's remainder is the operation's number, so no two meet, whenever each began to wait.
	const round = 1024 * time.Nanosecond // a holder has far fewer pending operations
	now := w.now()
	later := now + w.seed.between(round, spread, 'W', holder, op, uint64(now))
	time.Sleep(later.Truncate(round) + round + time.Duration(op)%round - now)
}

// acknowledge sends each acknowledgement of a recall as a message of its own, and does not wait for the responses. How
// a client batches those of one instant depends on the order of its goroutines, and must not change the run.
func (w *World) acknowledge(name uint64, q *wire.KeepLeases) {
	for _, r := range q.Answered {
		one := &wire.KeepLeases{Holder: q.Holder, Answered: []*wire.Recall{r}, OnlyAnswer: true}
		go func() { _, _ = w.holderSends(w.ctx, name, one) }()
	}
}

// holderSends carries a holder's request and its response, whenever its process runs.
func (w *World) holderSends(ctx context.Context, name uint64, req wire.Message) (answer wire.Message, err error) {
	if q, ok := req.(*wire.KeepLeases); ok { // these come from several goroutines
		slices.SortFunc(q.Answered, byGroup)
	}
	if q, ok := req.(*wire.ShardRequest); ok { // a duplicate may arrive after the client has reused its buffers
		req = proto.CloneOf(q)
	}
	event := w.seed.of(name, sumOf(req), uint64(w.now()))
	w.awake(name, event)
	if writesBehind(name) {
		ctx = context.WithValue(ctx, steady{}, true)
	}
	if q, ok := req.(*wire.KeepLeases); ok {
		answer, err = w.keepLeases(ctx, name, q)
	} else {
		answer, err = w.send(ctx, message{name, groupOf(req), req})
	}
	if w.faultsOn() && !writesBehind(name) && w.seed.one(30, event, 1) {
		backoff.Sleep(ctx, w.seed.between(time.Millisecond, 400*time.Millisecond, event, 2))
	}
	w.awake(name, event+1)
	return answer, err
}

// writesBehind reports whether a holder uses write-behind. Its acknowledged changes are lost if it dies, and others may
// overtake them if it is paused or partitioned for long. So it is paused only when all are sent, and its network is
// reliable.
func writesBehind(name uint64) bool { return name%2 == 0 }

// stop stops the process of a holder until resume is called.
func (w *World) stop(name uint64) (resume func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	stopped := make(chan struct{})
	w.stopped[name] = stopped
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.stopped, name)
		close(stopped)
	}
}

// awake returns when the process of a holder runs.
func (w *World) awake(name, event uint64) {
	w.mu.Lock()
	stopped := w.stopped[name]
	w.mu.Unlock()
	if stopped != nil {
		<-stopped
		time.Sleep(w.seed.between(0, spread, 'P', event))
	}
	const period = 2 * time.Second
	turn, at := uint64(w.now()/period), w.now()%period
	if !w.faultsOn() || writesBehind(name) || !w.seed.one(3, 'P', name, turn) {
		return
	}
	from := w.seed.between(0, period/2, 'P', name, turn, 1)
	to := from + w.seed.between(time.Millisecond, 900*time.Millisecond, 'P', name, turn, 2)
	if from <= at && at < to { // then one thing happens after the other
		time.Sleep(to - at + w.seed.between(0, spread, 'P', event))
	}
}

// watchRecalls delivers a holder's recalls until the connection breaks.
func (w *World) watchRecalls(
	ctx context.Context, name uint64, q *wire.WatchRecalls, send func(wire.Message) error,
) error {
	if w.faultsOn() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, w.seed.between(100*time.Millisecond, 20*time.Second, 'C', q.Holder))
		defer cancel()
	}
	return w.recalls.ServeIn(ctx, 0, q.Holder, nil, func(m *wire.Recall) error {
		w.awake(name, sumOf(m))
		if err := ctx.Err(); err != nil { // after a pause, ServeIn would choose at random between this and its queue
			return err
		}
		return send(m)
	})
}

// recaller is what a shard's leader knows of the holders.
type recaller struct{ w *World }

// Connected implements raftshard.Holders.
func (r recaller) Connected(holder uint64) bool { return r.w.recalls.Connected(holder) }

// Process implements raftshard.Holders.
func (r recaller) Process(holder uint64, volume eggs.InodeID) *wire.Process {
	return r.w.recalls.Process(holder, volume)
}

// Recall implements raftshard.Holders.
func (r recaller) Recall(holder uint64, m *wire.Recall) {
	w := r.w
	name := w.seed.of('R', holder, sumOf(m), uint64(w.now()))
	late := w.seed.between(30*time.Microsecond, 900*time.Microsecond, name, 1)
	if w.faultsOn() {
		if w.seed.one(30, name, 2) {
			return
		}
		if w.seed.one(20, name, 3) {
			late += w.seed.between(time.Millisecond, 600*time.Millisecond, name, 4)
		}
	}
	time.AfterFunc(late, func() { w.recalls.Recall(holder, m) })
}

func byGroup(a, b *wire.Recall) int {
	return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Term, b.Term), cmp.Compare(a.Number, b.Number))
}

// keepLeases delivers a holder's message to all leaders. Each responds for its group.
func (w *World) keepLeases(ctx context.Context, from uint64, q *wire.KeepLeases) (wire.Message, error) {
	name := w.seed.of(from, 'H', sumOf(q), uint64(w.now()))
	return deliver(ctx, w, name, func() (wire.Message, error) {
		ctx, cancel := context.WithTimeout(context.Background(), serverTimeout)
		defer cancel()
		began := w.now()
		kept := raftshard.KeepLeases(ctx, q, func(id eggs.ShardID) *raftshard.Shard {
			g := w.exists(id.Group())
			if g == nil {
				return nil
			}
			r, err := g.receiver(w.seed.of(name, uint64(began), uint64(id)))
			if err != nil {
				return nil
			}
			return r.shard
		})
		slices.SortFunc(kept.Groups, func(a, b *wire.KeptLease) int { return cmp.Compare(a.Group, b.Group) })
		slices.SortFunc(kept.Unanswered, byGroup)
		w.trace.add(name, event{at: began, took: w.now() - began, from: from, to: "all leaders", what: q, answer: kept})
		return kept, nil
	})
}
