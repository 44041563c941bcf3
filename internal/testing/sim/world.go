package sim

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/model/lease"
	"eggsfs/jepsen/history"
	"eggsfs/wire"
)

// nodes is the size of the cluster. Each node has a replica of every group, and some disks.
const nodes = 3

// World is a cluster in which one seed decides everything.
type World struct {
	seed        Seed
	keepsAll    bool   // the policy keeps everything that is deleted, until the end
	clockLeaps  bool   // a clock may be hours ahead for a moment
	faultPeriod uint64 // 20 in this many messages are lost, delayed or duplicated
	start       time.Time
	key         *auth.Key
	ctx         context.Context // ends with the first fault
	cancel      context.CancelFunc
	faultsOff   atomic.Bool // no more faults are made
	trace       trace

	nodes  [nodes]*node
	disks  []*disk
	routes *routes

	recalls lease.Streams            // of holders of leases
	servers []*wire.Server           // of their connections
	stopped map[uint64]chan struct{} // paused processes

	mu         sync.Mutex
	groups     map[eggs.GroupID]*group // created on first use
	answers    map[answerKey]answer    // the first answer to each request
	idleChance map[eggs.DiskID]float64 // the probability of the latest series of spans without each disk
	namesDirs  []eggs.InodeID          // only namesClient uses names in these
	files      []*file                 // the files of filesClient
	mayExist   map[uint64]bool         // tokens of inodes whose creation was not refused
	expired    map[uint64]bool         // clients that a shard has told that their session is unknown
	history    []history.Event         // of the operations of namesClient
	lost       bool                    // a client has reported losing acknowledged changes
	faults     []string
	models
	coverage
}

// models are what a run knows of the features that have actors and checks of their own.
type models struct {
	links     linkModel
	volumes   volumeModel
	snapshots snapshotModel
}

// coverage counts what shows that a run has exercised a feature.
type coverage struct {
	lookups  struct{ all, known int } // of holders of leases; known ones were cache hits, which took no time
	oneSteps oneSteps
	confined atomic.Int64 // messages of confined clients
}

// testKey is the cluster's key. It is constant, since cookies and proofs are part of messages.
const testKey = "eggsfs-key-1 f22479b834874b82 AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="

var clusterKey = sync.OnceValues(func() (*auth.Key, error) {
	return auth.ParseKey([]byte(testKey))
})

// newWorld returns a cluster without clients. It must be called in a bubble of testing/synctest.
func newWorld(seed Seed) *World {
	key, err := clusterKey()
	if err != nil {
		panic(err)
	}
	w := &World{
		seed: seed, start: time.Now(), key: key,
		groups: map[eggs.GroupID]*group{}, answers: map[answerKey]answer{}, idleChance: map[eggs.DiskID]float64{},
		mayExist: map[uint64]bool{}, expired: map[uint64]bool{}, stopped: map[uint64]chan struct{}{},
		links:    linkModel{versions: map[uint64]*linkedVersion{}, frozen: map[uint64]int64{}},
		volumes:  newVolumeModel(),
		keepsAll: seed.one(2, 'K'), clockLeaps: seed.one(4, 'L'),
		faultPeriod: [...]uint64{100, 200, 300, 1000}[seed.of('M')%4],
	}
	if seed.hasSnapshots() {
		w.snapshots.journal = newJournal()
		w.keepsAll, w.faultPeriod = seed.one(4, 'K'), 5*w.faultPeriod
	}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	for n := range w.nodes {
		w.nodes[n] = &node{w: w, n: n}
		for d := range disksPerNode {
			w.disks = append(w.disks, newDisk(w, n, d))
		}
	}
	w.routes = w.newRoutes()
	return w
}

// now returns the time since the run began.
func (w *World) now() time.Duration { return time.Since(w.start) }

// faultsOn reports whether faults are being injected.
func (w *World) faultsOn() bool { return !w.faultsOff.Load() }

// over reports whether an invariant is broken, after which other results are meaningless.
func (w *World) over() bool { return w.ctx.Err() != nil }

// fault records a broken invariant by its number, and ends the run.
func (w *World) fault(invariant int, format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.faults) < 10 {
		text := fmt.Sprintf(format, args...)
		w.faults = append(w.faults, fmt.Sprintf("%12v  invariant %d: %s", w.now(), invariant, text))
	}
	w.cancel()
}

// group returns a group. Its first use creates it.
func (w *World) group(id eggs.GroupID) *group {
	w.mu.Lock()
	g := w.groups[id]
	if g != nil {
		w.mu.Unlock()
		return g
	}
	g = &group{w: w, id: id, log: w.firstEntries(id)}
	w.groups[id] = g
	w.mu.Unlock()
	g.mu.Lock()
	for n, node := range w.nodes {
		r := g.newReplica(node)
		r.machine.Restored(r.store)
		r.dead = !node.up()
		g.replicas[n] = r
	}
	g.mu.Unlock()
	g.elect()
	return g
}

// all returns the existing groups in the order of their numbers.
func (w *World) all() []*group {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.SortedFunc(maps.Values(w.groups), func(a, b *group) int { return int(a.id) - int(b.id) })
}

// exists returns a group if it exists, or nil.
func (w *World) exists(id eggs.GroupID) *group {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.groups[id]
}

// commitTime returns how long an entry takes to commit.
func (w *World) commitTime(name uint64) time.Duration {
	if w.faultsOn() && w.seed.one(40, name, 3) {
		return w.seed.between(5*time.Millisecond, 300*time.Millisecond, name, 4)
	}
	return w.seed.between(2*spread, 3*time.Millisecond, name, 4)
}

// logger returns a logger for which each error is a fault: state machines log broken invariants as errors.
func (w *World) logger() *slog.Logger { return slog.New(faultLogger{w}) }

type faultLogger struct{ w *World }

func (a faultLogger) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelError }
func (a faultLogger) WithAttrs([]slog.Attr) slog.Handler           { return a }
func (a faultLogger) WithGroup(string) slog.Handler                { return a }

func (a faultLogger) Handle(_ context.Context, r slog.Record) error {
	text := r.Message
	r.Attrs(func(x slog.Attr) bool {
		text += fmt.Sprintf(" %s=%v", x.Key, x.Value)
		return true
	})
	a.w.fault(36, "%s", text)
	return nil
}
