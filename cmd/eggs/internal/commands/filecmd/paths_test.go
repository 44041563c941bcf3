package filecmd

import (
	"bytes"
	"encoding/json"
	"testing"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// releases has /releases/5, /releases/notes, /notes, and the symlinks /current → releases/5,
// /releases/5/notes → ../notes and /loop → loop.
func releases(t *testing.T) *client.Client {
	c := memcluster.New(t, memcluster.Config{}).Client()
	require.NoError(t, makeDir(eggsfs.New(c), "/releases/5", true))
	above, _ := c.Walk(t.Context(), "/releases")
	clitest.Write(t, c, above.ID, "notes", "right")
	clitest.Write(t, c, eggs.Root, "notes", "wrong")
	for name, to := range map[string]string{"current": "releases/5", "releases/5/notes": "../notes", "loop": "loop"} {
		require.NoError(t, eggsfs.New(c).Symlink(to, name))
	}
	return c
}

// TestRemoveThroughSymlink: ".." after a symlink is the parent of its target.
func TestRemoveThroughSymlink(t *testing.T) {
	c := releases(t)
	require.NoError(t, remove(eggsfs.New(c), "/current/../notes", false))
	if _, err := c.Walk(t.Context(), "/notes"); err != nil {
		t.Errorf("eggs rm /current/../notes, which is /releases/notes, removed /notes: %v", err)
	}
}

// TestSendToSymlinkedDirectory: what is sent to a symlink of a directory goes into it, and the symlink stays.
func TestSendToSymlinkedDirectory(t *testing.T) {
	c := releases(t)
	for _, to := range []string{"/current", "/current/"} {
		if name, err := fspath.Destination(eggsfs.New(c), to, "f"); err != nil || name != "current/f" {
			t.Errorf("eggs mv /f %s makes %q, %v", to, name, err)
		}
	}
}

// TestMoveThroughSymlink: both names of mv, and that of put, are where the kernel would look for them.
func TestMoveThroughSymlink(t *testing.T) {
	c := releases(t)
	for _, x := range []struct{ from, to, at string }{
		{"/current/../notes", "/current/../old", "/releases/old"},
		{"/current/../old", "/current", "/releases/5/old"},
		{"/current/old", "/current/../5/..", "/releases/old"},
	} {
		if err := move(eggsfs.New(c), x.from, x.to, true); err != nil {
			t.Errorf("eggs mv %s %s: %v", x.from, x.to, err)
		}
		var out bytes.Buffer
		if err := readTo(eggsfs.New(c), x.at, &out, nil); err != nil || out.String() != "right" {
			t.Errorf("eggs mv %s %s: %s is %q, %v", x.from, x.to, x.at, &out, err)
		}
	}
	for to, want := range map[string]string{"/current/../new": "releases/new", "/": "f", "/current/..": "releases/f"} {
		if name, err := fspath.Destination(eggsfs.New(c), to, "f"); err != nil || name != want {
			t.Errorf("eggs put f %s makes %q, %v; want %s", to, name, err, want)
		}
	}
	for _, p := range []string{"/loop/f", "/loop"} {
		if err := move(eggsfs.New(c), "/notes", p, true); eggs.KindOf(err) != eggs.Loop {
			t.Errorf("eggs mv /notes %s: %v", p, err)
		}
	}
}

// TestCatThroughSymlinks: a path means the same file to eggs as to every other program.
func TestCatThroughSymlinks(t *testing.T) {
	c := releases(t)
	for _, p := range []string{"/releases/5/notes", "/current/notes", "/current/../notes"} {
		var out bytes.Buffer
		if err := readTo(eggsfs.New(c), p, &out, nil); err != nil || out.String() != "right" {
			t.Errorf("eggs cat %s: %q, %v", p, &out, err)
		}
	}
	if err := readTo(eggsfs.New(c), "/loop", &bytes.Buffer{}, nil); eggs.KindOf(err) != eggs.Loop {
		t.Errorf("eggs cat of a symlink to itself: %v", err)
	}
}

// TestNamesThroughSymlinks: a name's directory may be given by a symlink; what has no name of its own can't be removed.
func TestNamesThroughSymlinks(t *testing.T) {
	c := releases(t)
	for p, parents := range map[string]bool{"/current/a": false, "/current/b/c": true, "/current/../6": true, "/new/../8": true} {
		if err := makeDir(eggsfs.New(c), p, parents); err != nil {
			t.Errorf("eggs mkdir %s: %v", p, err)
		}
	}
	for _, p := range []string{"/releases/5/a", "/releases/5/b/c", "/releases/6", "/new", "/8"} {
		if _, err := c.Walk(t.Context(), p); err != nil {
			t.Error(err)
		}
	}
	if err := remove(eggsfs.New(c), "/releases/5/a/..", true); cli.ExitCode(err) != cli.ExitUsage {
		t.Errorf("eggs rm -r of a path that ends with ..: %v", err)
	}
	if err := remove(eggsfs.New(c), "/current/a/", true); err != nil {
		t.Error(err)
	}
	if _, err := c.Walk(t.Context(), "/releases/5/a"); eggs.KindOf(err) != eggs.NotExist {
		t.Errorf("it is there still: %v", err)
	}
}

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
