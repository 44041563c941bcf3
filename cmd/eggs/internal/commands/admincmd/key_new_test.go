package admincmd

import (
	"errors"
	"path/filepath"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/require"
)

// TestKeyNew: the command writes a cluster key without a cluster, and keeps an existing file.
func TestKeyNew(t *testing.T) {
	file := filepath.Join(t.TempDir(), "cluster.key")
	run := func(path string) error {
		cmd := keyNewCommand(&cli.Options{Quiet: true})
		return cmd.RunE(cmd, []string{path})
	}
	require.NoError(t, run(file))
	key, err := auth.LoadKey(file)
	require.NoError(t, err)
	if role := key.Holder().Role; role != auth.Operator {
		t.Errorf("the key has role %v", role)
	}
	if err := run(file); !errors.Is(err, eggs.Exist) {
		t.Errorf("an existing file: %v", err)
	}
	if kept, err := auth.LoadKey(file); err != nil || kept.ID() != key.ID() {
		t.Errorf("the key was replaced: %v", err)
	}
	if err := run("-"); !cli.IsUsage(err) {
		t.Errorf("standard output: %v", err)
	}
}
