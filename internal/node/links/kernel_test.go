package links

import (
	"testing"

	"github.com/prometheus/procfs"
)

// TestInterfaceBytes: the traffic of another interface counts only if the connection's own is unknown.
func TestInterfaceBytes(t *testing.T) {
	table := procfs.NetDev{
		"lo": {RxBytes: 9000, TxBytes: 9000}, "eth0": {RxBytes: 100, TxBytes: 200}, "eth1": {RxBytes: 10, TxBytes: 20},
	}
	for name, want := range map[string]Counters{"eth0": {Received: 100, Sent: 200}, "": {Received: 110, Sent: 220}} {
		if got := interfaceBytes(table, name); got != want {
			t.Errorf("%q: %+v", name, got)
		}
	}
}
