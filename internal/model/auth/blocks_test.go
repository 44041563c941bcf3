package auth

import (
	"testing"

	"eggsfs/internal/testing/require"
)

// TestBind: a node of the old cluster may still send an erase request to a disk that the restored cluster has adopted.
func TestBind(t *testing.T) {
	old, err := NewKey()
	require.NoError(t, err)
	restored, peer := old.Ring(), old.Ring()
	restored.Blocks().Bind(7)
	peer.Blocks().Bind(7)
	peer.Replace(old.Ring()) // as a rotation does
	c := BlockCert{Disk: 1, Block: 2, Size: 3}
	b := restored.Blocks()
	if b.CheckErase(c, old.Blocks().EraseMAC(c)) || b.CheckWrite(c, old.Blocks().WriteMAC(c)) {
		t.Error("a certificate of the old cluster is accepted")
	}
	if !b.CheckErase(c, peer.Blocks().EraseMAC(c)) || !b.CheckWriteProof(c, peer.Blocks().WriteProof(c)) {
		t.Error("a MAC of the same cluster is refused")
	}
}
