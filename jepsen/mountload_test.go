package jepsen

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
)

// mountLoad writes files through one mount and reads them through another, and compares checksums, while the cluster
// changes.
type mountLoad struct {
	t        *testing.T
	one, two string
	pause    atomic.Int64 // see setPause
	stop     chan struct{}
	wg       sync.WaitGroup

	mu      sync.Mutex
	files   map[string][32]byte
	names   []string
	longest time.Duration // the longest write or read of one file
}

func startMountLoad(t *testing.T, c *cluster.Cluster, pause time.Duration) *mountLoad {
	t.Helper()
	l := &mountLoad{
		t: t, one: mount(t, c), two: mount(t, c),
		stop: make(chan struct{}), files: map[string][32]byte{},
	}
	l.setPause(pause)
	t.Cleanup(l.quit) // before the mounts are closed
	for w := range 2 {
		require.NoError(t, os.Mkdir(filepath.Join(l.one, fmt.Sprint("w", w)), 0o755))
		l.wg.Go(func() { l.write(w) })
		l.wg.Go(func() { l.read(w) })
	}
	return l
}

// setPause sets a writer's pause between files. A reader's is half of it.
func (l *mountLoad) setPause(pause time.Duration) { l.pause.Store(int64(pause)) }

func (l *mountLoad) quit() {
	if !l.over() {
		close(l.stop)
	}
	l.wg.Wait()
}

func (l *mountLoad) over() bool {
	select {
	case <-l.stop:
		return true
	default:
		return false
	}
}

func (l *mountLoad) took(since time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.longest = max(l.longest, time.Since(since))
}

func (l *mountLoad) slowest() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.longest
}

func (l *mountLoad) write(w int) {
	source := rand.NewChaCha8([32]byte{byte(w)})
	r := rand.New(source)
	for i := 0; !l.over(); i++ {
		b := make([]byte, r.IntN([]int{200, 64 << 10, 2 << 20}[i%3]))
		_, _ = source.Read(b)
		name := fmt.Sprintf("w%d/f%d", w, i)
		begun := time.Now()
		if err := os.WriteFile(filepath.Join(l.one, name), b, 0o644); err != nil {
			l.t.Errorf("writing %s: %v", name, err)
			return
		}
		l.took(begun)
		l.mu.Lock()
		l.files[name] = sha256.Sum256(b)
		l.names = append(l.names, name)
		l.mu.Unlock()
		time.Sleep(time.Duration(l.pause.Load()))
	}
}

func (l *mountLoad) read(w int) {
	r := rand.New(rand.NewPCG(uint64(w), 8))
	for !l.over() {
		l.mu.Lock()
		name := ""
		if len(l.names) > 0 {
			name = l.names[r.IntN(len(l.names))]
		}
		l.mu.Unlock()
		if name != "" {
			begun := time.Now()
			if err := l.check(l.two, name); err != nil {
				l.t.Error(err)
				return
			}
			l.took(begun)
		}
		time.Sleep(time.Duration(l.pause.Load()) / 2)
	}
}

func (l *mountLoad) check(mnt, name string) error {
	b, err := os.ReadFile(filepath.Join(mnt, name))
	if err != nil {
		return fmt.Errorf("reading %s: %w", name, err)
	}
	l.mu.Lock()
	want := l.files[name]
	l.mu.Unlock()
	if sha256.Sum256(b) != want {
		return fmt.Errorf("%s has %d wrong bytes", name, len(b))
	}
	return nil
}

// end stops the load and reads every acknowledged file.
func (l *mountLoad) end() {
	l.t.Helper()
	l.quit()
	for _, name := range l.names {
		require.NoError(l.t, l.check(l.two, name))
	}
	l.t.Logf("%d files; the longest write or read of one took %s", len(l.names), l.longest.Round(time.Millisecond))
	if len(l.names) == 0 {
		l.t.Fatal("nothing was written")
	}
}

// waitEggs runs eggs with args until it succeeds and its output is ok.
func waitEggs(t *testing.T, c *cluster.Cluster, what string, ok func(out string) bool, args ...string) {
	t.Helper()
	wait.NoError(t, what, func() error {
		ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
		defer cancel()
		out, err := c.Eggs(ctx, args...)
		if err == nil && ok(string(out)) {
			return nil
		}
		time.Sleep(pollPause)
		return errors.Join(err, fmt.Errorf("it prints\n%s", out))
	})
}

// pollPause follows a poll that starts a process, or polling would take a core from the nodes.
const pollPause = 300 * time.Millisecond

func waitHealthy(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	waitEggs(t, c, "a healthy cluster", func(string) bool { return true }, "status", "--exit-code")
}

// waitOutput runs eggs with args until its output contains want.
func waitOutput(t *testing.T, c *cluster.Cluster, want string, args ...string) {
	t.Helper()
	what := fmt.Sprintf("eggs %s prints %q", strings.Join(args, " "), want)
	waitEggs(t, c, what, func(out string) bool { return strings.Contains(out, want) }, args...)
}
