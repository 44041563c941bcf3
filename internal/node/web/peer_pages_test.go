package web

import (
	"testing"

	"eggsfs/wire"
)

// TestPageURL: the banner offers only addresses that a reader on another machine can reach.
func TestPageURL(t *testing.T) {
	for _, x := range []struct{ address, http, want string }{
		{"10.0.0.1:10001", "[::]:10002", "http://10.0.0.1:10002/"},
		{"node1:10001", "0.0.0.0:80", "http://node1:80/"},
		{"[fd00::1]:10001", "[fd00::2]:10002", "http://[fd00::2]:10002/"},
		{"127.0.0.1:10001", "127.0.0.1:10002", "http://127.0.0.1:10002/"},
		{"10.0.0.1:10001", "127.0.0.1:10002", ""},
		{"10.0.0.1:10001", "", ""},
	} {
		if got := pageURL(&wire.NodeStatus{Address: x.address, Http: x.http}); got != x.want {
			t.Errorf("%+v: got %q", x, got)
		}
	}
}
