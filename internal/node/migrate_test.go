package node

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/node/config"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// filesOf returns the content and modification time of each file below dir.
func filesOf(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	require.NoError(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil || info.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		files[path] = info.ModTime().String() + string(content)
		return err
	}))
	return files
}

// TestMigrationDecision: which protocol a node with old data starts with, and that a refusal changes no file.
func TestMigrationDecision(t *testing.T) {
	peer := startNode(t, Config{BlockServices: -1})
	for name, c := range map[string]struct {
		migrate, hold, hasPeer, foreign bool
		refusal                         string
	}{
		"unasked":                 {refusal: "no other node reports a newer protocol"},
		"asked":                   {migrate: true},
		"asked, but held":         {migrate: true, hold: true, refusal: "EGGS_HOLD_PROTOCOL is set"},
		"the peer has gone ahead": {hasPeer: true, hold: true},
		"the peer is a stranger":  {hasPeer: true, foreign: true, refusal: "no other node reports"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := Config{Data: t.TempDir(), KeyFile: filepath.Join(peer.cfg.Data, "cluster.key")}
			edit(t, usedDataDir(t, cfg), func(id *datadir.Identity) {
				id.Protocol = 22
				if c.hasPeer {
					id.RememberPeers(map[eggs.NodeID]string{peer.id: peer.Addr()})
				}
				if c.hasPeer && !c.foreign {
					id.Cluster = peer.dir.Identity().Cluster
				}
			})
			before := filesOf(t, cfg.Data)
			cfg.Network, cfg.Upgrade = wire.Machine, config.Upgrade{Migrate: c.migrate, HoldProtocol: c.hold}
			preview, err := Check(cfg)
			require.NoError(t, err)
			if text := strings.Join(preview.Warnings, "; "); !strings.Contains(text, "release 0.4") ||
				strings.Contains(text, "rolled back") != c.migrate {
				t.Errorf("the check warns of %q", text)
			}
			_, err = openDataDir(t, cfg)
			if c.refusal == "" {
				require.NoError(t, err)
				if n, err := openDataDir(t, Config{Data: cfg.Data}); err != nil || n.protocol() != wire.MaxVersion {
					t.Fatalf("the next start, without the variable: %v", err)
				}
				return
			}
			advice := "upgrade to " + wire.ReleaseOf(wire.MinVersion)
			for _, words := range []string{c.refusal, "release 0.4", advice, "EGGS_MIGRATE=true"} {
				if !errors.Is(err, eggs.Version) || !strings.Contains(err.Error(), words) {
					t.Errorf("got %v, want %q", err, words)
				}
			}
			if !maps.Equal(before, filesOf(t, cfg.Data)) {
				t.Error("the refused start has changed a file")
			}
		})
	}
}
