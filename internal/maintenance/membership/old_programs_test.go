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

// TestOldProgramsPreventStop: a mount that an upgraded node turns away loses its open files.
func TestOldProgramsPreventStop(t *testing.T) {
	current := peers.ConnectedClient{Protocol: wire.MinVersion, Program: "eggss3"}
	mount := peers.ConnectedClient{Protocol: 30, Program: "eggsfuse", Host: "gpu7", PID: 12, MountPoint: "/mnt/\x1b"}
	silent := errors.New("timed out")
	for _, c := range []struct {
		clients []peers.ConnectedClient
		err     error
		want    Verdict
		text    string
	}{
		{[]peers.ConnectedClient{current}, nil, OK, "release 0.9"},
		{nil, eggs.E("node.Authorize", eggs.Permission, ""), Unknown, "use the cluster key"},
		{[]peers.ConnectedClient{current}, silent, Unknown, "timed out"},
		{[]peers.ConnectedClient{current, mount}, silent, Refused, "eggsfuse of release 0.8 (protocol 30) on gpu7, pid 12"},
		{[]peers.ConnectedClient{{Protocol: 2, Address: "10.0.0.9"}}, nil, Refused, "release 0.0 (protocol 2) on 10.0.0.9"},
		{slices.Repeat([]peers.ConnectedClient{mount}, 25), nil, Refused, "and 5 more"},
	} {
		got, detail := judgePrograms(c.clients, c.err)
		if got != c.want || !strings.Contains(detail, c.text) || strings.ContainsAny(detail, "\x1b") ||
			strings.Contains(detail, current.Program) {
			t.Errorf("got %s (%q), want %s (%s)", got, detail, c.want, c.text)
		}
	}
}
