package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/keys"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/internal/testing/whole"
)

// copyFile replaces a file, as an operator does who copies a key to another machine.
func copyFile(t *testing.T, from, to string) {
	t.Helper()
	b, err := os.ReadFile(from)
	if err == nil {
		err = errors.Join(os.WriteFile(to+".new", b, 0o600), os.Rename(to+".new", to))
	}
	require.NoError(t, err)
}

// rotateKey is RotateKey once all nodes respond. RotateKey waits 10 s for them. On a busy machine a restart or a stall
// takes longer, and the operator runs it again. An earlier failure is returned.
func rotateKey(ctx context.Context, c *client.Client, finish bool) (keys.Rotation, error) {
	for deadline := time.Now().Add(wait.Limit); ; {
		began := time.Now()
		r, err := keys.Rotate(ctx, c, finish)
		if !errors.Is(err, eggs.Unavailable) || time.Since(began) < 10*time.Second || time.Now().After(deadline) {
			return r, err
		}
	}
}

// putFile writes a file, and reads it.
func putFile(ctx context.Context, c *client.Client, name string, data []byte) error {
	w, err := c.Create(ctx, eggs.Root, name, client.CreateOptions{Mode: 0o644})
	if err != nil {
		return err
	}
	if _, err := w.Write(data); err != nil {
		return err
	}
	if _, err := w.Close(ctx); err != nil {
		return err
	}
	return checkFile(ctx, c, name, data)
}

func checkFile(ctx context.Context, c *client.Client, name string, data []byte) error {
	a, err := c.Walk(ctx, "/"+name)
	if err != nil {
		return err
	}
	f, err := c.Open(ctx, a.ID)
	if err != nil {
		return err
	}
	defer f.Close()
	got, err := io.ReadAll(io.NewSectionReader(f, 0, f.Size()))
	if err == nil && !bytes.Equal(got, data) {
		err = fmt.Errorf("read %d other bytes", len(got))
	}
	return err
}

// rotateUnderLoad: the cluster's key is replaced while a mount writes and reads small and large files, and while a
// node restarts. Nothing fails, not even a file that is written all the time. Then the old key is refused.
func rotateUnderLoad(t *testing.T, c *whole.Cluster, dir string) {
	own, old, mine := filepath.Join(dir, "cluster.key"), filepath.Join(dir, "old.key"), filepath.Join(dir, "mount.key")
	copyFile(t, own, old)
	copyFile(t, own, mine)
	open := func(key string) (*client.Client, error) {
		return client.Open(t.Context(), client.Config{
			Addrs: []string{"10.0.0.1:3447", "10.0.0.2:3447"}, KeyFile: key,
			Network: c.Net.Host("10.0.3.1"), Timeout: time.Minute,
		})
	}
	operator, err := open(own)
	require.NoError(t, err)
	defer operator.Close()
	mount, err := open(mine)
	require.NoError(t, err)
	defer mount.Close()

	web := filepath.Join(dir, "web.key")
	_, err = operator.MakeKey(t.Context(), "client", "web", web)
	require.NoError(t, err)
	_, err = operator.MakeKey(t.Context(), "reader", "idle", filepath.Join(dir, "idle.key"))
	require.NoError(t, err)

	small, large := []byte("small"), bytes.Repeat([]byte("large "), 300_000)
	long, err := mount.Create(t.Context(), eggs.Root, "long", client.CreateOptions{Mode: 0o644})
	require.NoError(t, err)
	_, err = long.Write(large)
	require.NoError(t, err)
	stop, cancel := context.WithCancel(t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer cancel()
	var done atomic.Int64
	for name, data := range map[string][]byte{"small": small, "large": large[:200_000]} {
		load.Go(func() {
			for i := 0; stop.Err() == nil; i++ {
				if err := putFile(t.Context(), mount, fmt.Sprint(name, i), data); err != nil {
					t.Errorf("%s file %d: %v", name, i, err)
					return
				}
				done.Add(1)
				time.Sleep(loadPause)
			}
		})
	}
	restart := make(chan error)
	go func() { restart <- errors.Join(c.Stop(c.Servers[2:3]), c.Ready()) }()
	r, err := rotateKey(t.Context(), operator, false)
	require.NoError(t, <-restart)
	require.NoError(t, err)
	again, err := rotateKey(t.Context(), operator, false)
	require.NoError(t, err)
	if again != r || r.Old == r.New || r.Nodes != nodes || r.Finished {
		t.Errorf("rotated: %+v, and then %+v", r, again)
	}
	require.NoError(t, putFile(t.Context(), mount, "between", large)) // with the old key
	copyFile(t, own, mine)
	other, err := open(web) // has its key renewed
	require.NoError(t, err)
	other.Close()
	awaitKeyStates(t, operator, client.KeyValid, client.KeyExpiring)
	_, err = rotateKey(t.Context(), operator, true)
	require.NoError(t, err)
	awaitKeyStates(t, operator, client.KeyValid, client.KeyExpired)
	before := done.Load()
	wait.Until(t, "ten files are written with the new key", func() bool { return done.Load() >= before+10 || t.Failed() })
	cancel()
	load.Wait()
	_, err = long.Write(large)
	require.NoError(t, err)
	_, err = long.Close(t.Context())
	require.NoError(t, err)
	require.NoError(t, checkFile(t.Context(), mount, "long", append(bytes.Clone(large), large...)))
	if _, err := open(old); !errors.Is(err, eggs.Permission) {
		t.Errorf("the old key: %v", err)
	}
	require.NoError(t, errors.Join(c.Stop(c.Servers[:1]), c.Ready()))
	other, err = open(web)
	require.NoError(t, err)
	defer other.Close()
	require.NoError(t, checkFile(t.Context(), other, "between", large))
	rotateFromCopy(t, open, mine, own)
}

// awaitKeyStates waits until the keys web and idle are listed with these states.
func awaitKeyStates(t *testing.T, c *client.Client, web, idle client.KeyState) {
	t.Helper()
	want := map[string]client.KeyState{"web": web, "idle": idle}
	wait.NoError(t, fmt.Sprint("the keys are ", want), func() error {
		keys, err := keys.List(t.Context(), c)
		got := map[string]client.KeyState{}
		for _, k := range keys {
			if _, asked := want[k.Name]; asked {
				got[k.Name] = k.State
			}
		}
		if err == nil && !maps.Equal(got, want) {
			err = fmt.Errorf("they are %v", got)
		}
		return err
	})
}

// rotateFromCopy rotates with a copy of the key file that was made before the last rotation was finished. That once
// reported success and kept the current key.
func rotateFromCopy(t *testing.T, open func(string) (*client.Client, error), stale, current string) {
	leaked := current + ".leaked"
	copyFile(t, current, leaked)
	c, err := open(stale)
	require.NoError(t, err)
	defer c.Close()
	awaitKeyStates(t, c, client.KeyValid, client.KeyExpired)
	for _, finish := range []bool{false, true} {
		_, err := rotateKey(t.Context(), c, finish)
		require.NoError(t, err)
	}
	if _, err := open(leaked); !errors.Is(err, eggs.Permission) {
		t.Errorf("the key from before the second rotation: %v", err)
	}
}
