package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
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
