package links

import "testing"

// TestInterfaceBytes: the traffic of another interface counts only if the connection's own is unknown.
func TestInterfaceBytes(t *testing.T) {
	const table = `Inter-|   Receive                                                |  Transmit
 face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed
    lo: 9000 1 0 0 0 0 0 0 9000 1 0 0 0 0 0 0
  eth0:100 1 0 0 0 0 0 0 200 1 0 0 0 0 0 0
  eth1: 10 1 0 0 0 0 0 0 20 1 0 0 0 0 0 0
`
	for name, want := range map[string]Counters{"eth0": {Received: 100, Sent: 200}, "": {Received: 110, Sent: 220}} {
		if got := interfaceBytes(table, name); got != want {
			t.Errorf("%q: %+v", name, got)
		}
	}
}
