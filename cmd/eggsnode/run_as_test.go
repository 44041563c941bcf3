package main

import (
	"os"
	"path/filepath"
	"testing"

	"eggsfs/internal/node"
	"eggsfs/internal/testing/require"
)

// In the image a node gives up root only if it can then use its files: volumes of earlier images belong to root.
func TestForeignPath(t *testing.T) {
	me := uint32(os.Geteuid())
	fresh, used := t.TempDir(), t.TempDir()
	identity := filepath.Join(used, "node.json")
	require.NoError(t, os.WriteFile(identity, nil, 0o600))
	for _, c := range []struct {
		what string
		cfg  node.Config
		uid  uint32
		want string
	}{
		{"a new volume", node.Config{Data: fresh, KeyFile: fresh + "/keys/new"}, me, ""},
		{"a new folder in another user's volume", node.Config{Data: fresh + "/a/b"}, me + 1, fresh},
		{"its own node", node.Config{Data: used}, me, ""},
		{"a node that ran as another user", node.Config{Data: used}, me + 1, identity},
		{"another user's disk", node.Config{Disks: []node.Disk{{Path: fresh}}}, me + 1, fresh},
		{"another user's private key file", node.Config{KeyFile: identity}, me + 1, identity},
		{"a key file that all may read", node.Config{KeyFile: "/etc/passwd"}, me + 1, ""},
	} {
		if got := foreignPath(&c.cfg, "", c.uid); got != c.want {
			t.Errorf("%s: %q, want %q", c.what, got, c.want)
		}
	}
}
