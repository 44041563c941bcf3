package main

import (
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/doctor"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// TestDoctorJSON: a failed check is in the JSON, and sets the exit code.
func TestDoctorJSON(t *testing.T) {
	good := keyFile(t, memcluster.New(t, memcluster.Config{}))
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	// Nothing listens at the local end of a connection, and no other test can get its port.
	held, err := net.Dial("tcp", silent.Addr().String())
	require.NoError(t, err)
	defer held.Close()
	closed := held.LocalAddr().String()
	code, out := runCommand(t, []string{"doctor", "--json", "--cluster", closed, "--key-file", good})
	var found []doctor.Finding
	if err := json.Unmarshal([]byte(out), &found); err != nil || code != cli.ExitFailure || len(found) < 2 {
		t.Errorf("exit code %d, %v:\n%s", code, err, out)
	}
}

// TestDoctorKnowsItsCluster: the addresses by which doctor tells mounts apart are those of the cluster that answers.
func TestDoctorKnowsItsCluster(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	defer func(was string) { cli.MountTable = was }(cli.MountTable)
	cli.MountTable = filepath.Join(t.TempDir(), "mountinfo")
	info := "4 2 0:9 / /own rw - fuse.eggsfs " + w.Nodes[1].Addr + " rw\n" +
		"5 2 0:9 / /other rw - fuse.eggsfs 203.0.113.9:3447 rw\n"
	require.NoError(t, os.WriteFile(cli.MountTable, []byte(info), 0o644))
	_, out := runCommand(t, []string{"doctor", "--cluster", w.Nodes[0].Addr, "--key-file", keyFile(t, w)})
	if !strings.Contains(out, "/own does not work") || !strings.Contains(out, "/other is not checked") {
		t.Errorf("doctor says\n%s", out)
	}
}
