package nfs

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/require"
)

// addClient imitates a directory of /proc/fs/nfsd/clients, with a lock on each device.
func addClient(t *testing.T, dir, status string, devices ...string) {
	t.Helper()
	files := map[string]string{
		"info":   "clientid: 0x1\naddress: \"10.0.5.7:801\"\nstatus: " + status + "\nminor version: 2\n",
		"states": "",
		"ctl":    "",
	}
	for _, device := range devices {
		files["states"] += fmt.Sprintf("- 0x01: { type: lock, superblock: \"%s:12\", filename: \"d/f\" }\n", device)
	}
	require.NoError(t, os.Mkdir(dir, 0o700))
	for name, text := range files {
		require.NoError(t, os.WriteFile(dir+"/"+name, []byte(text), 0o600))
	}
}

// Only the dead clients of this export are expired. They used to keep their locks forever.
func TestExpireClients(t *testing.T) {
	for _, c := range []struct {
		name, status string
		devices      []string
		want         string
	}{
		{"a dead client is expired", "courtesy", []string{"00:2a"}, "expire\n"},
		{"a dead client of two exports is expired", "courtesy", []string{"08:01", "00:2a"}, "expire\n"},
		{"a live client stays", "confirmed", []string{"00:2a"}, ""},
		{"a client of other exports stays", "courtesy", []string{"00:2a1", "100:2a", "00:42"}, ""},
		{"a client without state stays", "courtesy", nil, ""},
	} {
		dir := t.TempDir()
		addClient(t, dir+"/1", c.status, c.devices...)
		require.NoError(t, expireClients(dir, unix.Mkdev(0, 42), slog.New(slog.DiscardHandler)))
		if got, err := os.ReadFile(dir + "/1/ctl"); err != nil || string(got) != c.want {
			t.Errorf("%s: ctl has %q, want %q: %v", c.name, got, c.want, err)
		}
	}
}

// A stopped server and a vanished client are no errors. A failure is reported, and does not end the search.
func TestExpireClientsErrors(t *testing.T) {
	var logged strings.Builder
	log := slog.New(slog.NewTextHandler(&logged, nil))
	dir := t.TempDir() + "/clients"
	require.NoError(t, expireClients(dir, 1, log))
	require.NoError(t, os.MkdirAll(dir+"/1", 0o700))
	require.NoError(t, expireClients(dir, 1, log))

	require.NoError(t, os.Mkdir(dir+"/1/info", 0o700))
	addClient(t, dir+"/2", "courtesy", "00:01")
	err := expireClients(dir, 1, log)
	if !errors.Is(err, unix.EISDIR) || !strings.Contains(logged.String(), "address=10.0.5.7:801\n") {
		t.Errorf("got %v and the log %q", err, &logged)
	}
}
