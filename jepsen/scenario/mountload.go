package scenario

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
)

// MountLoad writes files through one mount and reads them through another, and compares checksums, while the cluster
// changes.
type MountLoad struct {
	t        *testing.T
	One, two string
	pause    atomic.Int64 // see SetPause
	stop     chan struct{}
	wg       sync.WaitGroup

	mu      sync.Mutex
	files   map[string][32]byte
	names   []string
	longest time.Duration // the longest write or read of one file
}

func StartMountLoad(t *testing.T, c *cluster.Cluster, pause time.Duration) *MountLoad {
	t.Helper()
	l := &MountLoad{
		t: t, One: Mount(t, c), two: Mount(t, c),
		stop: make(chan struct{}), files: map[string][32]byte{},
	}
	l.SetPause(pause)
	t.Cleanup(l.quit) // before the mounts are closed
	for w := range 2 {
		require.NoError(t, os.Mkdir(filepath.Join(l.One, fmt.Sprint("w", w)), 0o755))
		l.wg.Go(func() { l.write(w) })
		l.wg.Go(func() { l.read(w) })
	}
	return l
}

// SetPause sets a writer's pause between files. A reader's is half of it.
func (l *MountLoad) SetPause(pause time.Duration) { l.pause.Store(int64(pause)) }

func (l *MountLoad) quit() {
	if !l.over() {
		close(l.stop)
	}
	l.wg.Wait()
}

func (l *MountLoad) over() bool {
	select {
	case <-l.stop:
		return true
	default:
		return false
	}
}

func (l *MountLoad) took(since time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.longest = max(l.longest, time.Since(since))
}

func (l *MountLoad) Slowest() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.longest
}

func (l *MountLoad) write(w int) {
	source := rand.NewChaCha8([32]byte{byte(w)})
	r := rand.New(source)
	for i := 0; !l.over(); i++ {
		b := make([]byte, r.IntN([]int{200, 64 << 10, 2 << 20}[i%3]))
		_, _ = source.Read(b)
		name := fmt.Sprintf("w%d/f%d", w, i)
		begun := time.Now()
		if err := os.WriteFile(filepath.Join(l.One, name), b, 0o644); err != nil {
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

func (l *MountLoad) read(w int) {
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

func (l *MountLoad) check(mnt, name string) error {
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

// End stops the load and reads every acknowledged file.
func (l *MountLoad) End() {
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
