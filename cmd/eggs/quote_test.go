package main

import (
	"encoding/json"
	"testing"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// TestPathsInJSON: a script that takes a path from snapshots, undelete or du gets the one that is there.
func TestPathsInJSON(t *testing.T) {
	c := memcluster.New(t, memcluster.Config{}).Client()
	const dir, file = "/\xe9t\xe9", "/\xe9t\xe9/\xe0"
	a, err := c.Mkdir(t.Context(), eggs.Root, dir[1:], client.CreateOptions{Mode: 0o755})
	require.NoError(t, err)
	clitest.Write(t, c, a.ID, "\xe0", "x")
	versions, err := versionsAt(t.Context(), c, file)
	require.NoError(t, err)
	used, err := du(t.Context(), c, dir, &a, 0, nil)
	require.NoError(t, err)
	for want, lines := range map[string]any{file: versions, dir: used} {
		text, err := json.Marshal(lines)
		require.NoError(t, err)
		var got []struct {
			Exact []byte `json:"path_base64"`
		}
		if err := json.Unmarshal(text, &got); err != nil || len(got) != 1 || string(got[0].Exact) != want {
			t.Errorf("%s has not %q: %v", text, want, err)
		}
	}
}

// TestListNotUTF8: a program can tell two names apart that JSON has no text for.
func TestListNotUTF8(t *testing.T) {
	c := memcluster.New(t, memcluster.Config{}).Client()
	for _, name := range []string{"plain", "\xe9t\xe9"} {
		_, err := c.Symlink(t.Context(), eggs.Root, name, name, client.CreateOptions{})
		require.NoError(t, err)
	}
	items, err := readItems(t.Context(), c, eggs.Root, true)
	require.NoError(t, err)
	text, err := json.Marshal(items)
	require.NoError(t, err)
	var got []struct {
		Name    string `json:"name"`
		Bytes   []byte `json:"name_base64"`
		Symlink []byte `json:"symlink_base64"`
	}
	if err := json.Unmarshal(text, &got); err != nil || len(got) != 2 {
		t.Fatalf("%s: %v", text, err)
	}
	if got[0].Name != "plain" || got[0].Bytes != nil || string(got[1].Bytes) != "\xe9t\xe9" ||
		string(got[1].Symlink) != "\xe9t\xe9" {
		t.Errorf("%s", text)
	}
}
