package peers

import (
	"slices"
	"testing"

	"eggsfs/wire"
)

// TestClientsOf: a client is listed once however many nodes it talks to. Probes name no process, and are
// listed by address and key.
func TestClientsOf(t *testing.T) {
	mount := &wire.Process{Id: 1, Host: "h", Program: "eggsfuse", Pid: 7, MountPoint: []byte("/mnt")}
	got := clientsOf([]*wire.ClientConnection{
		{Address: "b:1", Process: mount, Since: 5, LastRequest: 9},
		{Address: "b:2", Process: mount, Since: 3, Watches: true},
		{Address: "b:3", Process: &wire.Process{Id: 2}, Since: 1, Watches: true},
		{Address: "a:1", Since: 1, Watches: true},
		{Address: "a:2", Since: 2, Watches: true},
		{Address: "a:3", Since: 3, LastRequest: 4},
		{Address: "a:4", Since: 4, Key: 0xab, KeyName: "ci", Role: "reader"},
	}, 2)
	want := []ConnectedClient{
		{Address: "a", Since: 1, LastRequest: 4},
		{Address: "a", KeyID: "00000000000000ab", KeyName: "ci", Role: "reader", Since: 4},
		{Address: "b", Host: "h", Program: "eggsfuse", PID: 7, MountPoint: "/mnt", Since: 3, LastRequest: 9},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}
