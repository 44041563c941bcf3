package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/internal/maintenance/membership"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestNotifyWithoutCluster: a check that fails is itself reported, once.
func TestNotifyWithoutCluster(t *testing.T) {
	dir := t.TempDir()
	config := "\ufeffCOMMAND=\"cat >>" + dir + "/mail\"\r\nEGGS_CLUSTER=127.0.0.1:1\r\nEGGS_KEY_FILE=missing.key\r\n"
	require.NoError(t, os.WriteFile(dir+"/conf", []byte(config), 0o600))
	for check, want := range []int{0, 1, 1} {
		require.NoError(t, execute(t.Context(), []string{"status", "--notify-config", dir + "/conf", "--state", dir + "/state"}))
		b, _ := os.ReadFile(dir + "/mail")
		got := strings.Count(string(b), "new: the cluster at 127.0.0.1:1 can't be checked")
		if got != want || want > 0 && !strings.Contains(string(b), dir+"/missing.key") {
			t.Errorf("check %d: mail %q, want %d messages", check, b, want)
		}
	}
}

func TestNotifyUsage(t *testing.T) {
	for line, want := range map[string]string{
		"--state x":                        "no command",
		"--notify=":                        "no command",
		"--notify true --exit-code":        "can't be combined",
		"--notify true --ignore node-down": "the warnings are low-space",
		"--notify-config missing.conf":     "missing.conf",
	} {
		if err := execute(t.Context(), strings.Fields("status "+line)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", line, err, want)
		}
	}
}

// TestDisksOfDownNode: they were listed without a path, as empty, and like failed drives.
func TestDisksOfDownNode(t *testing.T) {
	f := &wire.DiskFact{Id: 7, Node: 2, Path: "/mnt/d2", Drive: "sdc, ata-X\n"}
	st := &client.ClusterStatus{
		Routes: &wire.Routes{Nodes: []*wire.RouteNode{{Id: 2}}},
		Nodes:  []*wire.NodeStatus{{Id: 1, Facts: &wire.Facts{Version: 1, Disks: []*wire.DiskFact{f}}}},
	}
	var out strings.Builder
	require.NoError(t, printDisks(&out, []diskRow{diskRowOf(t.Context(), membership.FromStatus(nil, st), f)}))
	want := `not served - - - - sdc, ata-X\n /mnt/d2 its node does not answer`
	if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
		t.Errorf("%q is not in\n%s", want, &out)
	}
}
