package cli

import (
	"slices"
	"strings"
	"testing"

	"eggsfs/internal/client/peers"
)

func TestUnrecordedReaders(t *testing.T) {
	clients := []peers.ConnectedClient{
		{Host: "a", MountPoint: "/mnt"},
		{Host: "b", MountPoint: "/back\nup", NoAtime: true},
		{Address: "10.0.0.3", Program: "eggss3", NoAtime: true},
	}
	if got := unrecordedReaders(clients[:1]); got != "" {
		t.Errorf("a mount that records reads is named: %s", got)
	}
	if got, want := unrecordedReaders(clients), `/back\nup on b (noatime), eggss3 on 10.0.0.3 (noatime)`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got := unrecordedReaders(slices.Repeat(clients, 100)); !strings.HasSuffix(got, ", and 195 more") {
		t.Errorf("200 clients are named as %s", got)
	}
}
