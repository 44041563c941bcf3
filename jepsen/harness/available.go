package harness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/netns"
	"eggsfs/jepsen/workload"
)

const (
	restAfter    = 4 * time.Second // after the nodes are back: leaderships move home
	quiesceLimit = time.Minute
	serveLimit   = 60 * time.Second
	loaders      = 8 // goroutines that write all the time
)

// Outage is a fault whose length is measured: some nodes are killed, or cut off from all others, at once.
type Outage struct {
	Cut   bool
	Nodes int // of the cluster
	Gone  int // of them, at once
}

func (o Outage) String() string {
	how := "killed"
	if o.Cut {
		how = "cut off"
	}
	return fmt.Sprintf("%d of %d nodes %s", o.Gone, o.Nodes, how)
}

// Availability is the result of the trials of one outage.
type Availability struct {
	Outage  Outage
	Times   []time.Duration // until all groups had answered a write, by trial
	Acked   int64           // files written meanwhile, each read again in the end
	Unknown int64           // writes that were answered Indeterminate, or timed out
}

// Available causes an outage repeatedly, and measures how long it takes until each shard and the coordinator have
// answered a write. Other clients write all the time. In the end every acknowledged file must be there.
func Available(ctx context.Context, bin, out string, o Outage, trials int, log io.Writer) (*Availability, error) {
	data, err := claimOutput(out)
	if err != nil {
		return nil, err
	}
	c, err := cluster.New(cluster.Config{
		Bin: bin, Dir: data, Nodes: o.Nodes, Timeout: serveLimit, Network: os.Getuid() == 0,
		Voters: min(o.Nodes, 5),
	})
	if err != nil {
		return nil, err
	}
	defer func() {
		c.Close()
		keepLogs(out)
		_ = netns.Clear(data)
	}()
	if err := c.Start(ctx); err != nil {
		return nil, err
	}
	w, err := newProbe(ctx, c)
	if err != nil {
		return nil, err
	}
	defer w.c.Close()
	a := &Availability{Outage: o}
	load, err := w.load(ctx, c)
	if err != nil {
		return nil, err
	}
	for i := range trials {
		took, err := trial(ctx, c, w, o, i)
		if err != nil {
			load.end()
			return nil, fmt.Errorf("trial %d: %w", i+1, err)
		}
		a.Times = append(a.Times, took)
		fmt.Fprintf(log, "%s, trial %d: %s\n", o, i+1, took.Round(time.Millisecond))
	}
	load.end()
	a.Acked, a.Unknown = load.acked.Load(), load.unknown.Load()
	return a, load.verify(ctx)
}

// trial breaks the i-th node and those after it. It first waits until they lead groups again: the loss of a node that
// leads nothing, since it was cut off a moment ago, would not be noticed.
func trial(ctx context.Context, c *cluster.Cluster, w *probe, o Outage, i int) (time.Duration, error) {
	var gone []int
	others := []int{netns.Host}
	for k := range o.Nodes {
		if (k+o.Nodes-i%o.Nodes)%o.Nodes < o.Gone {
			gone = append(gone, k)
		} else {
			others = append(others, k)
		}
	}
	pairs := netns.Between(gone, others)
	if o.Cut && i > 0 && i%o.Nodes == 0 {
		if err := restart(ctx, c); err != nil {
			return 0, err
		}
	}
	if err := w.awaitBalance(ctx, o); err != nil {
		return 0, err
	}
	begin := time.Now()
	if o.Cut {
		if err := c.Network().Cut(pairs); err != nil {
			return 0, err
		}
	} else {
		var wg sync.WaitGroup
		for _, k := range gone {
			wg.Go(c.Node(k).Kill)
		}
		wg.Wait()
	}
	err := w.everywhere(ctx)
	took := time.Since(begin)
	if o.Cut {
		err = errors.Join(err, c.Network().Heal(pairs))
	}
	return took, errors.Join(err, c.Start(ctx))
}

// probe writes to every group.
type probe struct {
	c     *client.Client
	round int
	dirs  map[eggs.ShardID]eggs.InodeID // one in each shard
}

func newProbe(ctx context.Context, c *cluster.Cluster) (*probe, error) {
	l, err := c.Client(ctx)
	if err != nil {
		return nil, err
	}
	dirs, err := workload.DirPerShard(ctx, l)
	if err != nil {
		l.Close()
		return nil, err
	}
	return &probe{c: l, dirs: dirs}, nil
}

// restart restarts all nodes, which then forget how often each of them was cut off lately.
func restart(ctx context.Context, c *cluster.Cluster) error {
	for _, n := range c.Nodes() {
		n.Kill()
	}
	return c.Start(ctx)
}

// awaitBalance waits until every node leads its share of the groups, or most of it.
func (w *probe) awaitBalance(ctx context.Context, o Outage) error {
	least := eggs.Groups / o.Nodes * 3 / 4
	ctx, cancel := context.WithTimeout(ctx, quiesceLimit)
	defer cancel()
	for {
		if !backoff.Sleep(ctx, restAfter) {
			return fmt.Errorf("the nodes do not lead equally many groups again: %w", ctx.Err())
		}
		leads := map[uint64]int{}
		for _, n := range w.c.Routes().Leaders {
			leads[n]++
		}
		home := 0
		for node, n := range leads {
			if node != 0 && n >= least {
				home++
			}
		}
		if home == o.Nodes {
			return nil
		}
	}
}

// everywhere writes to all 257 groups at the same time, and returns when the last has answered.
func (w *probe) everywhere(ctx context.Context) error {
	w.round++
	name := fmt.Sprintf("probe%d", w.round)
	var g errgroup.Group
	g.Go(func() error { return workload.TouchAll(ctx, w.c, w.dirs, name) })
	g.Go(func() error { // the coordinator makes directories
		_, err := w.c.Mkdir(ctx, eggs.Root, name, client.CreateOptions{Mode: 0o755})
		return err
	})
	return g.Wait()
}

// backgroundLoad is clients that write all the time.
type backgroundLoad struct {
	w              *probe
	end            func()
	acked, unknown atomic.Int64

	mu    sync.Mutex
	files map[string]eggs.InodeID // acknowledged: name, and the directory it is in
	err   error                   // of the first write that was refused
}

func (w *probe) load(ctx context.Context, cluster *cluster.Cluster) (*backgroundLoad, error) {
	c, err := cluster.Client(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	s := &backgroundLoad{w: w, files: map[string]eggs.InodeID{}}
	var wg sync.WaitGroup
	s.end = func() {
		cancel()
		wg.Wait()
		c.Close()
	}
	for l := range loaders {
		rng := rand.New(rand.NewPCG(1, uint64(l)))
		wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				s.write(c, w.dirs[eggs.ShardID(rng.IntN(eggs.Shards))], fmt.Sprintf("load%d-%d", l, i))
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
	return s, nil
}

func (s *backgroundLoad) write(c *client.Client, dir eggs.InodeID, name string) {
	err := workload.Touch(context.Background(), c, dir, name)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch kind := eggs.KindOf(err); {
	case err == nil:
		s.acked.Add(1)
		s.files[name] = dir
	case kind == eggs.Indeterminate || kind == eggs.Timeout:
		s.unknown.Add(1)
	case s.err == nil:
		s.err = fmt.Errorf("a write during the outage: %w", err)
	}
}

// verify looks up every acknowledged file.
func (s *backgroundLoad) verify(ctx context.Context) error {
	if s.err != nil {
		return s.err
	}
	for name, dir := range s.files {
		if _, err := s.w.c.Lookup(ctx, dir, name); err != nil {
			return fmt.Errorf("acknowledged, and not there: %s: %w", name, err)
		}
	}
	return nil
}
