package membership

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/client/peers"
	"eggsfs/wire"
)

// TestProgramsAreCheckedBeforeSwitch: the check needs the cluster key, so it runs only while a node may admit old
// programs. A node of the last release reports its protocol like any other.
func TestProgramsAreCheckedBeforeSwitch(t *testing.T) {
	for _, c := range []struct {
		name     string
		protocol uint32
		build    string
		want     bool
	}{
		{"the last release", wire.MinVersion, "another", true},
		{"this build on trial", wire.MinVersion, eggs.BuildVersion, false},
		{"another build after the switch", wire.MaxVersion, "another", false},
	} {
		if got := mayAdmitOldPrograms(&wire.NodeStatus{Protocol: c.protocol, Version: c.build}); got != c.want {
			t.Errorf("%s: got %v", c.name, got)
		}
	}
}

// TestOldProgramsPreventStop: a mount that an upgraded node turns away loses its open files.
func TestOldProgramsPreventStop(t *testing.T) {
	current := peers.ConnectedClient{Protocol: wire.MinVersion, Program: "eggss3"}
	old := wire.MinVersion - 1
	mount := peers.ConnectedClient{Protocol: old, Program: "eggsfuse", Host: "gpu7", PID: 12, MountPoint: "/mnt/\x1b"}
	silent := errors.New("timed out")
	for _, c := range []struct {
		clients []peers.ConnectedClient
		err     error
		want    Verdict
		text    string
	}{
		{[]peers.ConnectedClient{current}, nil, OK, wire.ReleaseOf(wire.MinVersion)},
		{nil, eggs.E("node.Authorize", eggs.Permission, ""), Unknown, "use the cluster key"},
		{[]peers.ConnectedClient{current}, silent, Unknown, "timed out"},
		{[]peers.ConnectedClient{current, mount}, silent, Refused, "eggsfuse of " + wire.ReleaseOf(old) + " on gpu7, pid 12"},
		{[]peers.ConnectedClient{{Protocol: old, Address: "10.0.0.9"}}, nil, Refused, wire.ReleaseOf(old) + " on 10.0.0.9"},
		{slices.Repeat([]peers.ConnectedClient{mount}, 25), nil, Refused, "and 5 more"},
	} {
		got, detail := judgePrograms(c.clients, c.err)
		if got != c.want || !strings.Contains(detail, c.text) || strings.ContainsAny(detail, "\x1b") ||
			strings.Contains(detail, current.Program) {
			t.Errorf("got %s (%q), want %s (%s)", got, detail, c.want, c.text)
		}
	}
}
