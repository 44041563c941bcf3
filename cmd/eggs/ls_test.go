package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/lru/capacity"
	"eggsfs/internal/testing/memcluster"
)

// TestListingSpills: a listing that exceeds its memory is sorted in a file if one can be created, and looks the same.
func TestListingSpills(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c := w.Client()
	for i := range 60 {
		memcluster.Put(t, c, memcluster.Mkdir(t, c, eggs.Root, fmt.Sprint("d", i)), "f", i)
	}
	temp := t.TempDir()
	for line, dir := range map[string]string{"ls /": temp, "ls -lR /": temp, "ls -R -o json /": temp, "ls -R": temp + "/no"} {
		t.Setenv("TMPDIR", dir)
		args := append(strings.Fields(line), "--cluster", w.Nodes[0].Addr, "--key-file", keyFile(t, w))
		_, want := runCommand(t, args)
		restore := capacity.Minimize()
		code, got := runCommand(t, args)
		if restore(); code != cli.ExitOK || got != want || json.Valid([]byte(got)) != strings.Contains(line, "json") {
			t.Errorf("eggs %s: exit code %d, and\n%s\nwant\n%s", line, code, got, want)
		}
	}
}
