package whole

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/jepsen/history"
	"eggsfs/jepsen/workload"
	"eggsfs/wire"
)

// Limits for the phases after the faults, in fake time.
const (
	keepDeleted  = 5 * time.Second
	collectAfter = 10 * time.Second // after this time the test runs a collector itself
	repairLimit  = 10 * time.Minute // for all lost blocks
	emptyLimit   = 10 * time.Minute
	clockAhead   = 3 * time.Hour // an hour longer than files under construction are kept
	workers      = 3             // the number of clients that the workloads share
	shortTimeout = 300 * time.Millisecond
	longTimeout  = 15 * time.Second
)

// Options say what to run.
type Options struct {
	Seed  uint64
	Nodes int
	Time  time.Duration // of the faults, in fake time
	Data  string        // directory for the nodes' data; best in memory
	Out   string        // directory for the history and the logs
}

// OptionsOf returns the options of a seed.
func OptionsOf(seed uint64) Options {
	rng := rand.New(rand.NewPCG(seed, 5))
	o := Options{Seed: seed, Nodes: 3, Time: 15*time.Second + time.Duration(rng.Int64N(int64(15*time.Second)))}
	if rng.IntN(4) == 0 {
		o.Nodes = 5
	}
	return o
}

// run is the state of one run.
type run struct {
	o         Options
	begin     time.Time
	real      float64 // when it began, in real time
	log       *os.File
	cluster   *Cluster
	rec       *history.Recorder
	target    *target
	clients   []*client.Client // of the workloads
	client    *client.Client   // with a long timeout, on a host that no fault touches
	workloads []workload.Workload
	envs      []*workload.Env
	failures  []error
}

// Run does one run and returns what was wrong. It must be called in a bubble of testing/synctest.
func Run(ctx context.Context, o Options) (err error) {
	r := &run{o: o, begin: time.Now(), real: wallClock()}
	if r.log, err = os.Create(filepath.Join(o.Out, "run.log")); err != nil {
		return err
	}
	defer r.log.Close()
	if r.rec, err = history.NewRecorder(filepath.Join(o.Out, "history.jsonl")); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.rec.Close()) }()
	if r.cluster, err = NewCluster(o.Nodes, o.Seed, o.Data, o.Out, r.logf); err != nil {
		return err
	}
	defer r.close()
	for _, phase := range []struct {
		name string
		do   func(context.Context) error
	}{
		{"set up", r.setup},
		{"faults", r.runWithFaults},
		{"heal", r.heal},
		{"replace", r.replace},
		{"judge", r.checkResults},
		{"fsck", r.fsck},
		{"empty", r.empty},
	} {
		r.logf("---- %s", phase.name)
		if err := phase.do(ctx); err != nil {
			r.fail("%s: %w", phase.name, err)
			break
		}
	}
	return errors.Join(r.failures...)
}

func (r *run) logf(format string, a ...any) {
	fmt.Fprintf(r.log, "%9.3fs %7.2fs  %s\n", time.Since(r.begin).Seconds(), wallClock()-r.real,
		fmt.Sprintf(format, a...))
}

// wallClock returns the time outside of the bubble, in seconds.
func wallClock() float64 {
	var t syscall.Timeval
	if syscall.Gettimeofday(&t) != nil {
		return 0
	}
	return float64(t.Nano()) / 1e9
}

func (r *run) fail(format string, a ...any) {
	err := fmt.Errorf(format, a...)
	r.logf("FAILED %v", err)
	r.failures = append(r.failures, err)
}

func (r *run) setup(ctx context.Context) error {
	if err := r.cluster.Begin(); err != nil {
		return err
	}
	r.target = &target{Cluster: r.cluster, ctx: ctx, restarting: make(chan struct{}, 1)}
	rng := rand.New(rand.NewPCG(r.o.Seed, 4))
	var err error
	if r.client, _, err = r.cluster.Client(ctx, longTimeout); err != nil {
		return err
	}
	r.target.client = r.client
	for range workers {
		// A client with a short timeout often does not learn the outcome of its requests.
		c, ip, err := r.cluster.Client(ctx, shortTimeout+time.Duration(rng.Int64N(int64(longTimeout-shortTimeout))))
		if err != nil {
			return err
		}
		r.clients, r.target.clients = append(r.clients, c), append(r.target.clients, ip)
	}
	if err := r.keep(ctx, "/", keepDeleted); err != nil {
		return err
	}
	all := workload.All()
	rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	watcher := r.cluster.Net.Host("10.0.2.1")
	for i, w := range all {
		if i >= 3 && w.Name() != "replicas" {
			continue
		}
		base, err := r.client.Mkdir(ctx, eggs.Root, w.Name(), client.CreateOptions{Mode: 0o755})
		if err != nil {
			return err
		}
		e := &workload.Env{
			Clients: r.clients, Recorder: r.rec, Seed: r.o.Seed + uint64(i)<<32, Base: base.ID,
			Path: "/" + w.Name(), Out: r.o.Out, Keep: r.keep, Pace: time.Duration(60+rng.IntN(240)) * time.Millisecond,
			HTTP: &http.Transport{DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
				return watcher.Dial(ctx, addr)
			}, DisableKeepAlives: true},
		}
		for _, s := range r.cluster.Servers {
			e.Web = append(e.Web, s.host.IP+webPort)
		}
		if err := w.Setup(ctx, e); err != nil {
			return fmt.Errorf("%s: %w", w.Name(), err)
		}
		r.workloads, r.envs = append(r.workloads, w), append(r.envs, e)
		r.logf("workload %s, a worker pauses %s", w.Name(), e.Pace)
	}
	return nil
}

// keep sets how long deleted files below a path are kept.
func (r *run) keep(ctx context.Context, path string, keep time.Duration) error {
	dir, err := r.client.Walk(ctx, path)
	if err != nil {
		return err
	}
	p := &wire.Policies{Snapshot: &wire.SnapshotPolicy{KeepForNs: int64(keep)}}
	return r.client.SetPolicy(ctx, dir.ID, p, 0)
}

// runWithFaults runs workloads and faults together.
func (r *run) runWithFaults(ctx context.Context) error {
	steps := Schedule(r.o.Seed, r.o.Time)
	for _, s := range steps {
		r.logf("will do %s", s)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go r.keepHistory(ctx)
	done := make(chan struct{})
	for i, w := range r.workloads {
		go func() {
			w.Run(ctx, r.envs[i])
			done <- struct{}{}
		}()
	}
	err := r.target.runSchedule(steps)
	cancel()
	for range r.workloads {
		<-done
	}
	return err
}

// keepHistory writes the history to disk every second, since a node that panics ends the process.
func (r *run) keepHistory(ctx context.Context) {
	for ctx.Err() == nil {
		if err := r.rec.Flush(); err != nil {
			r.logf("%v", err)
		}
		time.Sleep(time.Second)
	}
}

func (r *run) heal(ctx context.Context) error {
	if err := r.cluster.Ready(); err != nil {
		return err
	}
	return workload.CheckLive(ctx, r.client)
}

func (r *run) close() {
	for _, c := range append(r.clients, r.client) {
		if c != nil {
			_ = c.Close()
		}
	}
	r.cluster.Close()
}
