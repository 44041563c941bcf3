package memcluster

import (
	"context"
	"path/filepath"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/node/authz"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// MakeVolume makes a volume. p may be nil.
func MakeVolume(t testing.TB, c *client.Client, dir eggs.InodeID, name string, p *wire.Policies) eggs.InodeID {
	t.Helper()
	a, err := c.MakeVolume(context.Background(), dir, name, client.CreateOptions{Mode: 0o755}, p)
	require.NoError(t, err)
	return a.ID
}

// ConfinedKey returns a key of role client that is confined to a volume. The nodes check its requests as real ones do,
// but they don't consult the list of keys, so it is not entered there.
func (w *World) ConfinedKey(volume eggs.InodeID) *auth.Key {
	w.TB.Helper()
	key, err := w.Key.IssueIn(volume, auth.Client, "tenant")
	require.NoError(w.TB, err)
	return key
}

// ConfinedKeyFile writes a ConfinedKey to a temporary file, and returns its path.
func (w *World) ConfinedKeyFile(volume eggs.InodeID) string {
	w.TB.Helper()
	path := filepath.Join(w.TB.TempDir(), "tenant.key")
	require.NoError(w.TB, w.ConfinedKey(volume).Create(path))
	return path
}

// ConfinedClient is ClientWith for a ConfinedKey.
func (w *World) ConfinedClient(volume eggs.InodeID, o client.Options) *client.Client {
	w.TB.Helper()
	return w.clientOf(w.ConfinedKey(volume), o)
}

// Limits says which limits a volume has exceeded.
type Limits struct{ Bytes, Files, Stored bool }

// Exceed makes the nodes treat a volume as having exceeded these limits, and no others. They measure nothing.
func (w *World) Exceed(volume eggs.InodeID, l Limits) {
	for _, n := range w.Nodes {
		n.exceeded.Store(volume, l)
	}
}

// confine adds to a request what a node knows about its key.
func (n *Node) confine(ctx context.Context, req wire.Message) {
	authz.NameSender(ctx, req)
	volume := authz.VolumeOf(ctx)
	if volume == 0 {
		return
	}
	v, _ := n.exceeded.Load(volume)
	l, _ := v.(Limits)
	authz.Confine(req, &wire.Confinement{
		Volume: uint64(volume), OverBytes: l.Bytes, OverFiles: l.Files, OverStored: l.Stored,
	})
}
