package client_test

import (
	"path/filepath"
	"testing"

	"eggsfs/client"
	"eggsfs/internal/client/keys"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/bubble"
)

// TestMakeKeyAfterRotation: a client that had its connections went on signing with the old cluster key, although its
// file had the new one. Such keys expired with the rotation, or never worked.
func TestMakeKeyAfterRotation(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, _, _, cfg := twoClusters(t)
		cfg.Addrs = []string{w.Nodes[0].Addr}
		c, err := client.Open(bg, cfg)
		must(t, err)
		defer c.Close()
		_, err = keys.List(bg, c) // it connects to the coordinator
		must(t, err)
		next, err := w.Key.Rotate()
		must(t, err)
		must(t, next.In(auth.Signing).Save(cfg.KeyFile))

		file := filepath.Join(t.TempDir(), "made")
		_, err = c.MakeKey(bg, "client", "made", file)
		must(t, err)
		made, err := auth.LoadKey(file)
		must(t, err)
		if made.Outdated(next.Young()) != nil {
			t.Error("the old cluster key has signed the new key")
		}
	})
}
