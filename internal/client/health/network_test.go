package health

import (
	"strings"
	"syscall"
	"testing"

	"eggsfs/wire"
)

// TestNoAnswer: a client on a second network reached its seed, and was told only that no node answers.
func TestNoAnswer(t *testing.T) {
	got := NoAnswer(Input{
		Map:    &wire.Routes{Nodes: []*wire.RouteNode{{Id: 1, Address: "10.0.0.1:3447"}}},
		Errors: map[uint64]error{1: syscall.ENETUNREACH},
	})
	if !strings.HasPrefix(got, "no node answers at its advertised address: 10.0.0.1:3447 (network is unreachable);") {
		t.Error(got)
	}
}
