//go:build upgrade

package upgrade

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"sync"

	"eggsfs/internal/backoff"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/scenario"
)

// startRemovals has a new mount with write-behind create and remove a tree again and again, which takes the coordinator
// only until the protocol rises. After each removal, the mount of the release must not find the tree.
func (u *upgrade) startRemovals() (end func()) {
	m, err := u.c.MountOf(scenario.Binaries(), "--write-behind")
	require.NoError(u.t, err)
	const tree = "/removed"
	round := func() error {
		err := errors.Join(os.MkdirAll(m.Dir+tree+"/a/b", 0o755), os.WriteFile(m.Dir+tree+"/a/f", []byte("x"), 0o644),
			os.RemoveAll(m.Dir+tree))
		if _, found := os.ReadDir(u.old + tree); !errors.Is(found, fs.ErrNotExist) {
			return errors.Join(err, found, errors.New("the other mount lists the removed tree"))
		}
		return err
	}
	ctx, cancel := context.WithCancel(u.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for backoff.Sleep(ctx, busyPause) {
			if err := round(); err != nil {
				u.t.Error(err)
				return
			}
		}
	})
	end = func() {
		cancel()
		running.Wait()
	}
	u.t.Cleanup(end)
	return end
}
