// Package adminlog turns the administrative requests that a node serves into events with their actor.
//
// The events name users, hosts and paths. So they are not part of a node's status, which the status page shows without
// a key. They are not replicated: the node's log is their only durable record.
package adminlog

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/model/actor"
	"eggsfs/internal/node/authz"
	"eggsfs/wire"
)

const (
	// maxEvents is how many events a node keeps, and how many may wait for their paths.
	maxEvents = 1000
	// maxTextBytes bounds the text of an event, so that all of them fit into one answer.
	maxTextBytes = 2048
	// maxPerMinute is how many events a restricted key may cause, so that it cannot flood the log.
	maxPerMinute = 10
	// repeatWindow is for how long a repetition of the last event is dropped: a retry, or a request to another shard.
	repeatWindow = 10 * time.Second
	// pathTimeout is how long an event waits for a path, which may need a shard without a leader.
	pathTimeout = time.Second
)

// Log has the recent administrative events of a node.
type Log struct {
	log    *slog.Logger
	pathOf func(context.Context, eggs.InodeID) (string, error)
	queue  chan func(context.Context) // no request waits for a path

	mu      sync.Mutex
	events  []*wire.Event
	budgets map[uint64]*budget // by restricted key
	last    entry
	lastAt  time.Time
}

// entry is an event whose path is not known yet.
type entry struct {
	change
	level   slog.Level
	by      actor.Actor
	keyName string
}

// budget counts the events of a key within one minute.
type budget struct {
	count int
	timer *time.Timer
	last  entry
}

// New returns an empty log, which needs Run.
func New(log *slog.Logger, pathOf func(context.Context, eggs.InodeID) (string, error)) *Log {
	return &Log{
		log: log, pathOf: pathOf, queue: make(chan func(context.Context), maxEvents), budgets: map[uint64]*budget{},
	}
}

// Run writes events until the context ends, and then those that are left.
func (l *Log) Run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case write := <-l.queue:
			write(ctx)
		case <-ctx.Done():
		}
	}
	for len(l.queue) > 0 {
		(<-l.queue)(ctx)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for key := range l.budgets {
		l.endBudget(key)
	}
}

// Served adds the events of a request, unless it has certainly had no effect. ctx is the handler's.
func (l *Log) Served(ctx context.Context, req, reply wire.Message, err error) {
	eachChange(req, func(c change, claim *wire.Actor) {
		failure := err
		if r, ok := reply.(interface{ GetError() *wire.Error }); ok && err == nil {
			failure = r.GetError().AsError()
		}
		c.uncertain = eggs.KindOf(failure) == eggs.Indeterminate
		if (failure == nil || c.uncertain) && authz.FromClient(ctx) {
			l.add(entry{change: c, by: actor.FromWire(authz.ActorOf(ctx, claim)), keyName: authz.IdentityOf(ctx).Name})
		}
	})
}

// Evicted adds the event of a client that the node has evicted by itself.
func (l *Log) Evicted(client uint64, p *wire.Process) {
	c := changef("evicted client %016x, which does not respond: pid %d on %s",
		client, p.GetPid(), display.Cell(p.GetHost()))
	l.add(entry{level: slog.LevelWarn, change: c, by: actor.Actor{Program: "eggsnode"}})
}

// List returns the events that the peer of a handler's context may see, oldest first.
func (l *Log) List(ctx context.Context) []*wire.Event {
	written := make(chan struct{})
	if l.enqueue(func(context.Context) { close(written) }) {
		select {
		case <-written:
		case <-time.After(pathTimeout):
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.events), func(e *wire.Event) bool { return !authz.MaySee(ctx, e.Actor) })
}

func (l *Log) enqueue(f func(context.Context)) bool {
	select {
	case l.queue <- f:
		return true
	default:
		return false
	}
}

func (l *Log) add(e entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e == l.last && time.Since(l.lastAt) < repeatWindow {
		return
	}
	l.last, l.lastAt = e, time.Now()
	if e.by.Key != 0 && !l.spend(e) {
		return
	}
	queued := l.enqueue(func(ctx context.Context) {
		path := l.findPath(ctx, e.dir)
		l.mu.Lock()
		defer l.mu.Unlock()
		l.write(e, path)
	})
	if !queued {
		l.write(e, "")
	}
}

// findPath returns the path of a directory, or "".
func (l *Log) findPath(ctx context.Context, dir eggs.InodeID) string {
	if dir == 0 || ctx.Err() != nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, pathTimeout)
	defer cancel()
	path, err := l.pathOf(ctx, dir)
	if err != nil {
		return ""
	}
	return cmp.Or(path, "/")
}

// spend counts an event of a restricted key, and reports whether it is within the limit. mu is held.
func (l *Log) spend(e entry) bool {
	b := l.budgets[e.by.Key]
	if b == nil {
		b = &budget{timer: time.AfterFunc(time.Minute, func() {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.endBudget(e.by.Key)
		})}
		l.budgets[e.by.Key] = b
	}
	b.count++
	b.last = e
	return b.count <= maxPerMinute
}

// endBudget reports the events that a key had beyond its limit. mu is held.
func (l *Log) endBudget(key uint64) {
	b := l.budgets[key]
	if b == nil {
		return
	}
	b.timer.Stop()
	delete(l.budgets, key)
	if omitted := b.count - maxPerMinute; omitted > 0 {
		l.write(entry{
			change: changef("made %s within a minute, not listed", display.Count(omitted, "more change")),
			level:  slog.LevelWarn, by: actor.Actor{Key: key}, keyName: b.last.keyName,
		}, "")
	}
}

// write keeps and logs an event. path is that of its directory, if it is known. mu is held.
func (l *Log) write(e entry, path string) {
	text := display.Line(e.describe(path))
	if len(text) > maxTextBytes {
		text = strings.ToValidUTF8(text[:maxTextBytes], "") + "…"
	}
	event := &wire.Event{
		Time: time.Now().UnixNano(), Level: strings.ToLower(e.level.String()), Text: text, KeyName: e.keyName,
	}
	if e.by != (actor.Actor{}) {
		event.Actor = e.by.Wire()
		text = fmt.Sprintf("%s (%s)", text, e.by.Describe(e.keyName))
	}
	l.log.Log(context.Background(), e.level, text)
	l.events = append(l.events, event)
	if len(l.events) > maxEvents {
		l.dropOne()
	}
}

// dropOne forgets the oldest event of the actor who has the most. Otherwise the snapshots of a mirror's rounds would
// displace all other changes within hours. mu is held.
func (l *Log) dropOne() {
	counts := map[actor.Actor]int{}
	most, oldest := 0, 0
	for i, e := range slices.Backward(l.events) {
		by := actor.FromWire(e.Actor)
		counts[by]++
		if counts[by] >= most {
			most, oldest = counts[by], i
		}
	}
	l.events = slices.Delete(l.events, oldest, oldest+1)
}
