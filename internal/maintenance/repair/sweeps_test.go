package repair_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/maintenance/usage"
	"eggsfs/internal/model/safety"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestUpkeepIsFlat: the balancer read every file every six hours and after each restart, and the collector every past
// name each day. Now neither an idle day nor a restart costs more with more files.
func TestUpkeepIsFlat(t *testing.T) {
	needs.Time(t)
	checkFlatUpkeep(t, []int{200, 1000}, 7*time.Hour, 10*time.Minute, 20)
}

// cost is what the shards were asked for.
type cost struct{ requests, read, written int64 }

func (c cost) String() string {
	return fmt.Sprintf("%d requests, %d keys read, %d written", c.requests, c.read, c.written)
}

// exceeds reports whether a count is more than 20 % above that of base, beyond what opening or ending sessions takes.
func (c cost) exceeds(base cost) bool {
	const sessions = 20
	more := func(n, base int64) bool { return n > base+max(base/5, sessions) }
	return more(c.requests, base.requests) || more(c.read, base.read) || more(c.written, base.written)
}

// upkeepWorld is three nodes whose files are all in the root directory, and the upkeep of that shard's leader.
type upkeepWorld struct {
	*memcluster.World
	t        *testing.T
	c        *client.Client
	keys     memcluster.KeyCount
	facts    *wire.Facts
	interval time.Duration // of all polls
	skew     atomic.Int64  // of the shards' clock
	files    int
}

// checkFlatUpkeep grows a cluster to each size, and compares the costs with those at the first. The clocks jump over what
// day lacks of 24 hours. ops is the number of files that it creates and looks up at each size.
func checkFlatUpkeep(t *testing.T, sizes []int, day, interval time.Duration, ops int) {
	bubble.Run(t, func(t *testing.T) {
		u := &upkeepWorld{t: t, interval: interval}
		cfg := memcluster.Config{Network: memnet.New(1).Host("127.0.0.1"), Keys: &u.keys}
		u.World, u.c = memcluster.NewWithPolicy(t, cfg, memcluster.Policy(0, 1))
		openNodes(u.World, u.c, len(u.Nodes)) // this enters the disks into the facts
		var err error
		u.facts, err = clusterfacts.Fetch(bg, u.c)
		require.NoError(t, err)
		first := map[string]cost{}
		for _, size := range sizes {
			check := func(what string, f func()) time.Duration {
				got, cpu := u.measure(f)
				t.Logf("%d files, %s: %v", size, what, got)
				if base, ok := first[what]; !ok {
					first[what] = got
				} else if got.exceeds(base) {
					t.Errorf("%s: %v with %d files, %v with %d", what, got, size, base, sizes[0])
				}
				return cpu
			}
			u.fill(size)
			stop := u.startUpkeep()
			time.Sleep(3 * interval) // the collector looks at the new past names
			check("an idle day", func() {
				u.Advance(24*time.Hour - day)
				u.skew.Add(int64(24*time.Hour - day))
				time.Sleep(day)
			})
			down := func() {
				u.Nodes[2].Declare(false)
				u.Publish()
				time.Sleep(4 * time.Minute)
			}
			if sizes[0] < 10_000 { // up to there the status counts the degraded files
				stop()
				down()
			} else {
				check("a node is down for 4 minutes", down)
				stop()
			}
			check("the hour after its restart, with a new leader", func() {
				u.Nodes[2].Declare(true)
				u.Elect(eggs.Root.Shard().Group(), 0)
				u.Publish()
				defer u.startUpkeep()()
				time.Sleep(time.Hour)
			})
			writer, reader := u.Client(), u.Client()
			create := check("create", func() {
				for i := range ops {
					memcluster.Put(t, writer, eggs.Root, fmt.Sprint("new", size, "-", i), 200)
				}
			})
			stat := check("stat", func() {
				for i := range ops {
					_, err := reader.Query(bg, &wire.ShardQuery{
						Shard: uint32(eggs.Root.Shard()), Query: &wire.ShardQuery_Lookup{Lookup: &wire.Lookup{
							Dir: uint64(eggs.Root), Name: fmt.Sprint("f", (i*7919%(size/10))*10+1),
						}},
					})
					require.NoError(t, err)
				}
			})
			t.Logf("%d files: %.0f creates and %.0f stats per second of CPU time", size,
				float64(ops)/create.Seconds(), float64(ops)/stat.Seconds())
			writer.Close()
			reader.Close()
		}
	})
}

// measure returns what f cost the shards, and the processor time of the whole process.
func (u *upkeepWorld) measure(f func()) (cost, time.Duration) {
	now := func() (cost, time.Duration) {
		var use syscall.Rusage
		require.NoError(u.t, syscall.Getrusage(syscall.RUSAGE_SELF, &use))
		requests := int64(u.Count(wire.MethodShardQuery) + u.Count(wire.MethodShard))
		return cost{requests, u.keys.Read.Load(), u.keys.Written.Load()}, time.Duration(use.Utime.Nano() + use.Stime.Nano())
	}
	a, began := now()
	f()
	b, ended := now()
	return cost{b.requests - a.requests, b.read - a.read, b.written - a.written}, max(ended-began, 1)
}

// fill adds files whose blocks are never written. Each has a span of 2+2, as well spread as three nodes allow. Every
// tenth is deleted, and its policy keeps it.
func (u *upkeepWorld) fill(files int) {
	const batch = 200
	shard := eggs.Root.Shard()
	req := &wire.ShardRequest{Shard: uint32(shard)}
	entry := &wire.ShardEntry{Request: req}
	apply := func() []*wire.Result {
		results := u.Apply(entry).Results
		req.Verbs, entry.Choices, req.Sequence, req.Lowest = nil, nil, req.Sequence+1, req.Sequence+1
		return results
	}
	add := func(v *wire.Verb) { req.Verbs = append(req.Verbs, v) }
	add(&wire.Verb{Verb: &wire.Verb_OpenSession{OpenSession: &wire.OpenSession{}}})
	req.Session = apply()[0].GetSessionOpened().Session
	for _, d := range []int{0, 1, 2, 4} {
		disk := u.Disks()[d]
		entry.Disks, entry.Nodes = append(entry.Disks, uint64(disk.ID)), append(entry.Nodes, uint64(disk.Node.ID))
	}
	for u.files < files {
		n := min(batch, files-u.files)
		for range n {
			add(&wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{Mode: 0o644}}})
			add(&wire.Verb{Verb: &wire.Verb_InitiateSpan{InitiateSpan: &wire.InitiateSpan{
				Size: 1000, D: 2, P: 2, Stripes: 1, CellSize: eggs.CellAlign, BlockCrcs: make([]uint32, 4),
				StripeCrcs: []uint32{0},
			}}})
			entry.Choices = append(entry.Choices, &wire.Choice{Disks: entry.Disks})
		}
		for i, results := 0, apply(); i < n; i, u.files = i+1, u.files+1 {
			id, name := results[2*i].GetConstructed().Id, fmt.Sprint("f", u.files)
			certify := &wire.CertifySpan{File: id}
			for _, c := range results[2*i+1].GetSpanInitiated().Certificates {
				certify.Proofs = append(certify.Proofs, &wire.Proof{Disk: c.Disk, Block: c.Block})
			}
			add(&wire.Verb{Verb: &wire.Verb_CertifySpan{CertifySpan: certify}})
			add(&wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{
				File: id, Dir: uint64(eggs.Root), Name: name,
			}}})
			if u.files%10 == 0 {
				add(&wire.Verb{Verb: &wire.Verb_Unlink{Unlink: &wire.Unlink{Dir: uint64(eggs.Root), Name: name}}})
			}
		}
		apply()
	}
}

// startUpkeep starts what a node runs for a shard that it leads.
func (u *upkeepWorld) startUpkeep() (stop func()) {
	ctx, cancel := context.WithCancel(bg)
	c, shard := u.Client(), u.Shard(eggs.Root.Shard())
	leads := func(id eggs.ShardID) bool { return id == eggs.Root.Shard() }
	facts := func() *wire.Facts { return u.facts }
	shards := fakeShards{
		leads:  leads,
		risks:  func(eggs.ShardID) safety.Risks { return shard.Risks() },
		shapes: func(eggs.ShardID) *wire.ColocatedSpans { return shard.Shapes() },
	}
	worker := repair.NewWorker(c, repair.WorkerConfig{})
	monitor := safety.NewMonitor(u, slog.New(slog.DiscardHandler))
	var all sync.WaitGroup
	for _, run := range []func(context.Context){
		repair.NewScheduler(c, shards, worker, repair.SchedulerConfig{Facts: facts, Interval: u.interval}).Run,
		gc.NewCollector(gc.Config{
			Client: c, Leads: leads, Facts: facts, Interval: u.interval,
			Clock: func() eggs.Time { return eggs.TimeOf(time.Now()) + eggs.Time(u.skew.Load()) },
		}).Run,
		usage.NewReporter(usage.Config{
			Client: c, Interval: u.interval, Changed: func(id eggs.ShardID) bool { return leads(id) && shard.Unreported() > 0 },
		}).Run,
		func(ctx context.Context) {
			backoff.Every(ctx, u.interval, func(ctx context.Context) {
				monitor.Pass(ctx)
				monitor.Report()
			})
		},
	} {
		all.Go(func() { run(ctx) })
	}
	return func() {
		cancel()
		all.Wait()
		c.Close()
	}
}

// Topology, CountSafety and AssessSpans implement safety.Shards.
func (u *upkeepWorld) Topology() safety.Topology {
	if !u.Routes().Nodes[2].Alive {
		return safety.NewTopology(u.facts, u.Routes())
	}
	return safety.Topology{}
}

func (u *upkeepWorld) CountSafety(id eggs.ShardID, q *wire.CountSafety) *wire.SafetyPage {
	if id != eggs.Root.Shard() {
		return nil
	}
	return u.Shard(id).CountSafety(q)
}

func (u *upkeepWorld) AssessSpans(ctx context.Context, id eggs.ShardID) error {
	_, err := u.c.Shard(ctx, id, &wire.Verb{Verb: &wire.Verb_AssessSpans{AssessSpans: &wire.AssessSpans{}}})
	return err
}
