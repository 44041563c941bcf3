package node_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/keys"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/internal/testing/whole"
)

// refusalLog counts the logged errors about the revoked key.
type refusalLog struct{ lines atomic.Int64 }

func (l *refusalLog) Write(line []byte) (int, error) {
	if s := string(line); strings.Contains(s, "level=ERROR") && strings.Contains(s, "the key ci was revoked") {
		l.lines.Add(1)
	}
	return len(line), nil
}

const (
	nodes = 4 // a group has three replicas
	// loadPause is the time between two files of a writer, which would otherwise use all CPU time that there is.
	loadPause = 20 * time.Millisecond
)

// TestKeysUnderLoad has its parts on one cluster, whose start costs more than any of them.
func TestKeysUnderLoad(t *testing.T) {
	needs.Time(t)
	dir := t.TempDir()
	c, err := whole.NewCluster(nodes, 1, dir, t.TempDir(), t.Logf)
	require.NoError(t, err)
	defer c.Close()
	require.NoError(t, c.Begin())
	makeVolume(t, c)
	t.Run("revoke", func(t *testing.T) { revokeUnderLoad(t, c, dir) })
	t.Run("rotate", func(t *testing.T) { rotateUnderLoad(t, c, dir) })
	t.Run("volume", func(t *testing.T) { checkVolumeReported(t, c) })
}

// revokeUnderLoad: while others work, a key is made and revoked. Every node takes it at once, the one without a
// replica of the coordinator's group too, and refuses it seconds after it was revoked. Nothing that others do fails.
func revokeUnderLoad(t *testing.T, c *whole.Cluster, dir string) {
	var logged refusalLog
	open := func(key string, node int) (*client.Client, error) {
		return client.Open(t.Context(), client.Config{
			Addrs: []string{fmt.Sprintf("10.0.0.%d:3447", node)}, KeyFile: filepath.Join(dir, key),
			Network: c.Net.Host("10.0.3.1"), Timeout: time.Minute, Logger: slog.New(slog.NewTextHandler(&logged, nil)),
		})
	}
	operator, err := open("cluster.key", 1)
	require.NoError(t, err)
	defer operator.Close()
	for name, role := range map[string]string{"mount": "client", "ci": "reader"} {
		_, err := operator.MakeKey(t.Context(), role, name, filepath.Join(dir, name))
		require.NoError(t, err)
	}
	var readers []*client.Client
	for i := range nodes {
		r, err := open("ci", i+1)
		require.NoError(t, err)
		defer r.Close()
		readers = append(readers, r)
	}
	mount, err := open("mount", 2)
	require.NoError(t, err)
	defer mount.Close()
	stop, cancel := context.WithCancel(t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer cancel()
	var done atomic.Int64
	load.Go(func() {
		for ; stop.Err() == nil; done.Add(1) {
			name := fmt.Sprint("f", done.Load())
			err := putFile(t.Context(), mount, name, []byte(name))
			if err == nil {
				err = mount.Unlink(t.Context(), eggs.Root, name, 0)
			}
			if err != nil {
				t.Errorf("%s: %v", name, err)
				return
			}
			time.Sleep(loadPause)
		}
	})
	require.NoError(t, keys.Revoke(t.Context(), operator, "ci"))
	refused := func(err error) bool {
		return errors.Is(err, eggs.Permission) && strings.Contains(err.Error(), "the key ci was revoked")
	}
	for i, r := range readers {
		wait.Until(t, "the revoked key is refused", func() bool {
			_, err = r.NodeStatus(t.Context(), eggs.NodeID(r.Routes().Nodes[i].Id))
			// The node closes the connection, so a call that meets that moment has no answer. The next one dials again.
			unanswered := errors.Is(err, eggs.Timeout) || errors.Is(err, eggs.Indeterminate) ||
				errors.Is(err, eggs.Unavailable)
			return refused(err) || err != nil && !unanswered
		})
		if !refused(err) {
			t.Errorf("an open connection to node %d: %v", i+1, err)
		}
		if _, err = open("ci", i+1); !refused(err) {
			t.Errorf("a new connection to node %d: %v", i+1, err)
		}
	}
	wait.Until(t, "each client logs the refusal", func() bool { return logged.lines.Load() == nodes })
	err = mount.Unfinished(t.Context(), 0, func(client.UnfinishedFile) error { return nil })
	if !errors.Is(err, eggs.Permission) || !strings.Contains(err.Error(), "need the cluster's key") {
		t.Errorf("unfinished files with a client key: %v", err)
	}
	before := done.Load()
	wait.Until(t, "the client with another key still works", func() bool { return done.Load() > before || t.Failed() })
}
