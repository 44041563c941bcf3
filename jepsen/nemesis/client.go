package nemesis

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/netns"
)

const (
	victims    = 3                      // clients that write at one time
	victimLife = 400 * time.Millisecond // at most; a start and the whole file take about half of it
	victimSize = 3 << 20                // bytes: several spans' blocks are under way at any moment
	victimDir  = "killed"
)

// clientKinds kill the cluster's clients.
var clientKinds = []Kind{
	{
		"kill-client", "programs that write files are killed, again and again: no file is there in part", 0, "client",
		killClients,
	},
	{"kill-mount", "SIGKILL of a mount's daemon", Mounts, "mount", anyMount(killMount)},
	{"remount", "a mount is ended by SIGTERM, and mounted again", Mounts, "mount", anyMount(remount)},
	{"drop-caches", "the kernel forgets pages and names", Mounts, "mount", dropCaches},
	{"cut-mount", "a mount and the nodes do not hear each other", Mounts | Network, "mount", anyMount(cutMount)},
	{"pause-mount", "SIGSTOP of a mount's daemon, then SIGCONT", Mounts, "mount", anyMount(pauseMount)},
	{"cut-mount-long", "cut-mount for 40 s: the mount is evicted", Mounts | Network, "mount", evict(cutMount)},
	{"pause-mount-long", "pause-mount for 40 s: the mount is evicted", Mounts, "mount", evict(pauseMount)},
}

// killClients starts programs that write files, and kills them at random moments. In the end each file is there
// whole, or not at all.
func killClients(ctx context.Context, t *Target, rng *rand.Rand) (*activeFault, error) {
	data := make([]byte, victimSize)
	for i := range data {
		data[i] = byte(rng.Uint32())
	}
	source := filepath.Join(filepath.Dir(t.Cluster.Key()), victimDir)
	if err := os.WriteFile(source, data, 0o600); err != nil {
		return nil, err
	}
	name := fmt.Sprintf("%s-%x", victimDir, rng.Uint64())
	begun, stop := context.WithTimeout(ctx, readyLimit)
	defer stop()
	if err := t.retry(begun, "mkdir", "-p", "/"+name); err != nil {
		return nil, fmt.Errorf("%w: %w", errSkipped, err)
	}
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for v := range victims {
		life := rand.New(rand.NewPCG(rng.Uint64(), uint64(v)))
		wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				// The end of its context is a SIGKILL. What it says before that does not matter.
				short, done := context.WithTimeout(ctx, time.Duration(life.Int64N(int64(victimLife))))
				_, _ = t.Cluster.Eggs(short, "put", source, fmt.Sprintf("/%s/%d-%d", name, v, i))
				done()
			}
		})
	}
	return &activeFault{what: fmt.Sprintf("%d programs at a time", victims), heal: func() error {
		cancel()
		wg.Wait()
		ctx, cancel := detached(context.Background())
		defer cancel()
		for {
			dir, err := t.Client.Lookup(ctx, eggs.Root, name)
			if err == nil {
				err = t.checkFiles(ctx, dir.Target, data)
			}
			// Another fault may still keep a group from answering.
			if k := eggs.KindOf(err); k != eggs.Timeout && k != eggs.Unavailable || !backoff.Sleep(ctx, pollEvery) {
				return err
			}
		}
	}}, nil
}

// checkFiles reads every file of a directory and compares it with want.
func (t *Target) checkFiles(ctx context.Context, dir eggs.InodeID, want []byte) error {
	entries, _, _, err := t.Client.ReadDir(ctx, dir, 0, 10000, false)
	if err != nil {
		return err
	}
	for _, e := range entries {
		r, err := t.Client.Open(ctx, e.Target)
		if err != nil {
			return fmt.Errorf("nemesis: %s of a client that was killed: %w", e.Name, err)
		}
		got, err := io.ReadAll(io.NewSectionReader(r, 0, 2*victimSize))
		r.Close()
		if err != nil || !bytes.Equal(got, want) {
			return fmt.Errorf("nemesis: %s of a client that was killed has %d bytes that are not the %d written (%w)",
				e.Name, len(got), len(want), err)
		}
	}
	return nil
}

// mountFault injects a fault into one mount.
type mountFault func(t *Target, m *cluster.Mount, rng *rand.Rand) (*activeFault, error)

// anyMount injects a fault into a random mount.
func anyMount(fault mountFault) injector {
	return func(_ context.Context, t *Target, rng *rand.Rand) (*activeFault, error) {
		return t.hitMount(rng.IntN(len(t.Mounts)), fault, rng)
	}
}

// gatherTime is how long before an eviction the programs of the mount stop releasing locks and closing files.
const gatherTime = 4 * time.Second

// evict is anyMount for a fault that ends in an eviction. That shows nothing unless the mount's programs hold locks and
// have files open, so they keep all that they get for a moment before.
func evict(fault mountFault) injector {
	return func(ctx context.Context, t *Target, rng *rand.Rand) (*activeFault, error) {
		i, begin := rng.IntN(len(t.Mounts)), time.Now()
		t.Releasing[i].Lock()
		defer t.Releasing[i].Unlock()
		backoff.Sleep(ctx, gatherTime)
		delay := time.Since(begin)
		f, err := t.hitMount(i, fault, rng)
		if err == nil {
			f.delay = delay
		}
		return f, err
	}
}

func (t *Target) hitMount(i int, fault mountFault, rng *rand.Rand) (*activeFault, error) {
	f, err := fault(t, t.Mounts[i], rng)
	if err == nil {
		f.mount = i + 1
	}
	return f, err
}

func killMount(_ *Target, m *cluster.Mount, _ *rand.Rand) (*activeFault, error) {
	m.Kill()
	return &activeFault{what: m.Dir, heal: m.Start}, nil
}

func pauseMount(_ *Target, m *cluster.Mount, _ *rand.Rand) (*activeFault, error) {
	m.Pause()
	return &activeFault{what: m.Dir, heal: func() error { m.Resume(); return nil }}, nil
}

func remount(_ *Target, m *cluster.Mount, _ *rand.Rand) (*activeFault, error) {
	m.Close()
	return &activeFault{what: m.Dir, heal: m.Start}, nil
}

// dropCaches has the kernel forget what it can, at the fault's begin and end. That is about the whole machine.
func dropCaches(context.Context, *Target, *rand.Rand) (*activeFault, error) {
	drop := func() error { return os.WriteFile("/proc/sys/vm/drop_caches", []byte("3"), 0) }
	return &activeFault{what: "of this machine", heal: drop}, drop()
}

func cutMount(t *Target, m *cluster.Mount, rng *rand.Rand) (*activeFault, error) {
	return t.cut(netns.Between([]int{m.Net}, t.aliveNodes(rng)), m.Dir)
}
