//go:build upgrade

package upgrade

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
)

// crashLoad writes files and moves them between directories, until its cluster is killed.
type crashLoad struct {
	t       *testing.T
	c       *cluster.Cluster
	crashes int

	mu           sync.Mutex
	acknowledged map[string][]byte // contents, by path
}

// crash kills each set of nodes in turn, after the load has made progress. The sets must cover the cluster.
func (l *crashLoad) crash(sets ...[]*cluster.Node) {
	l.t.Helper()
	const writers, filesPerSet = 2, 12
	if l.crashes++; l.acknowledged == nil {
		l.acknowledged = map[string][]byte{}
	}
	m, err := l.c.Mount()
	require.NoError(l.t, err)
	var killed atomic.Bool
	var writing sync.WaitGroup
	defer func() {
		killed.Store(true)
		m.Kill() // ends the calls that wait for the nodes
		writing.Wait()
	}()
	for w := range writers {
		dir := fmt.Sprintf("/load/%d-%d", l.crashes, w)
		require.NoError(l.t, os.MkdirAll(m.Dir+dir, 0o755))
		writing.Go(func() {
			if err := l.write(m.Dir, dir, rand.NewChaCha8([32]byte{byte(l.crashes), byte(w)})); !killed.Load() {
				l.t.Errorf("the load fails before the crash: %v", err)
			}
		})
	}
	for i, nodes := range sets {
		want := l.count() + filesPerSet
		wait.Until(l.t, "the load makes progress", func() bool { return l.count() >= want || l.t.Failed() })
		killed.Store(i == len(sets)-1)
		var killing sync.WaitGroup
		for _, n := range nodes {
			killing.Go(n.Kill)
		}
		killing.Wait()
	}
}

func (l *crashLoad) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acknowledged)
}

// write returns at its first error.
func (l *crashLoad) write(mount, dir string, random *rand.ChaCha8) error {
	for i := 0; ; i++ {
		content := make([]byte, random.Uint64()%[]uint64{200, 64 << 10, 1 << 20}[i%3])
		_, _ = random.Read(content)
		path := fmt.Sprintf("%s/%d/file", dir, i)
		if err := errors.Join(os.WriteFile(mount+dir+"/new", content, 0o644),
			os.Mkdir(filepath.Dir(mount+path), 0o755)); err != nil {
			return err
		}
		if err := os.Rename(mount+dir+"/new", mount+path); err != nil {
			return err
		}
		l.mu.Lock()
		l.acknowledged[path] = content
		l.mu.Unlock()
	}
}

// check compares all acknowledged files. What was in progress may be missing, but must otherwise be readable.
func (l *crashLoad) check(mount string) {
	l.t.Helper()
	for path, want := range l.acknowledged {
		if got, err := os.ReadFile(mount + path); err != nil || !bytes.Equal(got, want) {
			l.t.Errorf("%s has %d bytes that differ from the %d written: %v", path, len(got), len(want), err)
		}
	}
	scenario.Sh(l.t, "find %s/load -name new -exec cksum {} +", mount)
	l.t.Logf("%d files were acknowledged before the crashes", len(l.acknowledged))
}
