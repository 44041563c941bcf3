package main

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/internal/client/health"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// TestDF: the available space follows the layout and the quotas of the directory that is asked about.
func TestDF(t *testing.T) {
	run := withCluster(t)
	require.NoError(t, os.WriteFile("f", make([]byte, 1000), 0o600))
	for _, line := range []string{
		"mkdir /mirror /plain /q /q/sub /full", "policy set /mirror span=1MiB:1+1", "policy set /plain span=1MiB:1+0",
		"policy set /q quota=5000", "put f /q", "policy set /full files=1", "put f /full",
	} {
		if code, out := run(line); code != cli.ExitOK {
			t.Fatalf("eggs %s: %s", line, out)
		}
	}
	var r struct {
		Paths []struct {
			Path      string
			Used      int64 `json:"used_bytes"`
			Available int64 `json:"available_bytes"`
			Quota     *inspect.QuotaLine
		}
		Disks health.DiskSpace
	}
	code, out := run("df -o json /mirror /plain /q/f /q/sub /full")
	if err := json.Unmarshal([]byte(out), &r); code != cli.ExitOK || err != nil || len(r.Paths) != 5 {
		t.Fatalf("exit code %d, %v: %s", code, err, out)
	}
	mirror, plain, q, sub, full := r.Paths[0], r.Paths[1], r.Paths[2], r.Paths[3], r.Paths[4]
	if ratio := float64(plain.Available) / float64(mirror.Available); !(ratio > 1.99 && ratio < 2.01) {
		t.Errorf("available: %d bytes with one copy, %d with two", plain.Available, mirror.Available)
	}
	if q.Path != "/q" || q.Used != 1000 || q.Available != 4000 || sub.Used != 0 || sub.Available != 4000 ||
		sub.Quota.Path != "/q" || full.Available != 0 || plain.Quota != nil || r.Disks.Free == 0 {
		t.Errorf("got %s", out)
	}
	if code, out := run("df -h"); code != cli.ExitOK || !strings.HasPrefix(out, "USED") {
		t.Errorf("eggs df -h: exit code %d: %s", code, out)
	}
	if code, out := run("df /no"); code != cli.ExitNotFound {
		t.Errorf("eggs df /no: exit code %d: %s", code, out)
	}
}

// TestDFWithDrainingNode: df offered nothing while one of three nodes drained, and the drain had not warned.
func TestDFWithDrainingNode(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{Nodes: 3, Disks: 4})
	s := commandScript{t, w.Client(), []string{"--cluster", w.Nodes[0].Addr, "--key-file", keyFile(t, w)}}
	for _, d := range w.Disks() {
		w.SetDisk(t.Context(), s.c, d.ID, "") // this enters it into the facts
	}
	s.run(cli.ExitOK, "node drain --no-wait "+w.Nodes[2].ID.String(), "files will not survive the loss of a failure domain")
	for _, d := range w.Disks() {
		if d.Node == w.Nodes[2] {
			w.SetDisk(t.Context(), s.c, d.ID, "draining")
		}
	}
	s.run(cli.ExitOK, "df", "PATH 0 B 2.7 TiB") // two thirds of 8 times 512 GiB
}
