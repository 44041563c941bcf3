package ports

import (
	"net"
	"net/netip"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestReserve: an address is no ephemeral port, and is not assigned twice, also by a search that starts at it, as that
// of another process may.
func TestReserve(t *testing.T) {
	seen := map[string]bool{}
	for range 200 {
		before := tried.Load()
		addr, release, err := Reserve()
		require.NoError(t, err)
		t.Cleanup(release)
		if port := netip.MustParseAddrPort(addr).Port(); port < 1024 || port >= 32_768 {
			t.Errorf("%s is a privileged or an ephemeral port", addr)
		}
		if seen[addr] || !Reserved(addr) {
			t.Fatalf("%s was assigned twice, or is not reserved", addr)
		}
		seen[addr] = true
		tried.Store(before)
	}
}

// TestProbe: a port that a program uses for either protocol is not free.
func TestProbe(t *testing.T) {
	addr, release, err := Reserve()
	require.NoError(t, err)
	defer release()
	tcp, err := net.Listen("tcp", addr)
	require.NoError(t, err)
	if probe(addr) == nil {
		t.Error("a port with a TCP listener is free")
	}
	require.NoError(t, tcp.Close())
	udp, err := net.ListenPacket("udp", addr)
	require.NoError(t, err)
	if probe(addr) == nil {
		t.Error("a port with a UDP socket is free")
	}
	require.NoError(t, udp.Close())
	require.NoError(t, probe(addr))
}
