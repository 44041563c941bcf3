package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/node/config"
	"eggsfs/internal/testing/require"
)

// secretOf writes a key as Kubernetes does, behind a symbolic link, and reads it.
func secretOf(t *testing.T, key *auth.Key) *config.KeySource {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(dir+"/..data", key.Text(), 0o440))
	require.NoError(t, os.Symlink("..data", dir+"/key"))
	return ReadKeySource(dir + "/key")
}

// TestKeyFrom: a missing key file becomes a private copy of the source. An existing one takes precedence, and a warning
// says how the source differs.
func TestKeyFrom(t *testing.T) {
	rotate := func(k *auth.Key) *auth.Key {
		next, err := k.Rotate()
		require.NoError(t, err)
		return next.In(auth.Alone)
	}
	old, err := auth.NewKey()
	require.NoError(t, err)
	unrelated, err := auth.NewKey()
	require.NoError(t, err)
	own := rotate(rotate(old))
	limited, err := own.IssueIn(0, auth.Client, "mount")
	require.NoError(t, err)
	data := t.TempDir()
	start := func(source *config.KeySource) (warnings string, _ error) {
		s, warned := newSetup(t, config.Config{Data: data, Bootstrap: config.Bootstrap{KeyFrom: source}})
		d, key, err := s.Open(t.Context())
		if err != nil {
			return "", err
		}
		defer d.Close()
		require.NoError(t, s.CopyKey(d.Identity()))
		stored, err := auth.LoadKey(filepath.Join(data, "cluster.key"))
		if err != nil || key.ID() != own.ID() || string(stored.Text()) != string(own.Text()) {
			t.Errorf("the node uses key %s, want %s; its key file: %v", key.ID(), own.ID(), err)
		}
		return warned.String(), nil
	}
	unusable := map[string]*config.KeySource{
		"does not exist": ReadKeySource(data + "/none"), "this is a client key": secretOf(t, limited),
	}
	for want, source := range unusable {
		if _, err := start(source); !errors.Is(err, eggs.Permission) || !strings.Contains(err.Error(), want) {
			t.Errorf("first start: %v, want %q", err, want)
		}
	}
	for range 2 {
		if warnings, err := start(secretOf(t, own)); err != nil || warnings != "" {
			t.Fatalf("the node's own key: %v %s", err, warnings)
		}
	}
	if info, err := os.Lstat(filepath.Join(data, "cluster.key")); err != nil || info.Mode() != 0o600 {
		t.Errorf("the copy: %v, %v", info, err)
	}
	unusable["a rotation has replaced"] = secretOf(t, old)
	unusable["the newer key"] = secretOf(t, rotate(own))
	unusable["the unrelated key"] = secretOf(t, unrelated)
	for want, source := range unusable {
		if warnings, err := start(source); err != nil || !strings.Contains(warnings, want) {
			t.Errorf("later start: %v %s, want %q", err, warnings, want)
		}
	}
}
