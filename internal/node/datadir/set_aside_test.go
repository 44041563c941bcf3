package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// TestSetAside: the metadata of a running node stays, and so does what an earlier restore has set aside.
func TestSetAside(t *testing.T) {
	data := t.TempDir()
	create := func(names ...string) {
		for _, name := range names {
			require.NoError(t, os.WriteFile(filepath.Join(data, name), nil, 0o600))
		}
	}
	refused := func(name string, want eggs.Kind) {
		t.Helper()
		if _, err := SetAside(data, name); !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", name, err, want)
		}
	}
	create("node.json", "state", "cluster.key")
	for _, name := range []string{"", ".", "..", "a/b", "/old", "state", "blocks"} {
		refused(name, eggs.Invalid)
	}
	lock, err := Lock(data)
	require.NoError(t, err)
	refused("old", eggs.InUse)
	require.NoError(t, lock.Close())

	_, err = SetAside(data, "old")
	require.NoError(t, err)
	if id, err := Load(data); id != nil || err != nil {
		t.Errorf("the directory is not like a new one: %v, %v", id, err)
	}
	create("raft.log", "state")
	refused("old", eggs.Exist)
	for _, name := range []string{"old/node.json", "old/state", "cluster.key", "raft.log", "state"} {
		_, err := os.Stat(filepath.Join(data, name))
		require.NoError(t, err)
	}
}
