package datadir

import (
	"errors"
	"os"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/node/config"
	"eggsfs/internal/testing/require"
)

// TestMatchDisks: after mount points were swapped, every disk was refused. Each string has one letter for each path: a
// disk, or "-" for none.
func TestMatchDisks(t *testing.T) {
	for _, c := range []struct{ name, known, found, want, absent string }{
		{"in place", "AB", "AB", "AB", ""},
		{"swapped", "AB", "BA", "BA", ""},
		{"rotated", "ABC", "CAB", "CAB", ""},
		{"shifted, and one is not mounted", "ABC", "-AB", "CAB", ""},
		{"at a new path", "A-", "-A", "-A", ""},
		{"another disk of the cluster", "AB", "AX", "AX", "B"},
		{"displaced to a new path", "A-", "XA", "XA", ""},
		{"a copy", "AB", "AA", "AB", ""},
	} {
		id, found := &Identity{}, map[string]string{}
		for i := range c.known {
			path := string(rune('0' + i))
			id.Disks = append(id.Disks, Disk{Path: path, ID: strings.Trim(c.known[i:i+1], "-")})
			found[path] = strings.Trim(c.found[i:i+1], "-")
		}
		changed := id.MatchDisks(found, ignoreEvent)
		got, absent := "", ""
		for _, d := range id.Disks {
			got += (d.ID + "-")[:1]
		}
		for _, d := range id.Absent {
			absent += d.ID
		}
		if got != c.want || absent != c.absent || changed != (c.want != c.known) {
			t.Errorf("%s: %s, absent %q, changed %v; want %s and %q", c.name, got, absent, changed, c.want, c.absent)
		}
	}
}

// TestNewDiskPaths: a mistyped --disk was created, with all its parents, on whatever file system was there.
func TestNewDiskPaths(t *testing.T) {
	dir := t.TempDir()
	for path, refused := range map[string]bool{"/typo/d1": true, "/d*": true, "/d1": false, "/data/a/b": false} {
		_, err := Check(config.Config{Data: dir + "/data", Disks: []config.Disk{{Path: dir + path}}})
		if refused != errors.Is(err, eggs.Invalid) || !refused && err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}
	p, err := Check(config.Config{Data: dir + "/data", Disks: []config.Disk{{Path: dir + "/d1"}, {Path: dir + "/d2"}}})
	require.NoError(t, err)
	if text := strings.Join(p.Warnings, "\n"); !strings.Contains(text, "share device") ||
		!strings.Contains(text, "/d2 is a new folder") {
		t.Errorf("warnings: %q", text)
	}
	if p, err = Check(config.Config{Data: dir + "/data"}); err != nil || len(p.Warnings) > 0 {
		t.Errorf("simulated disks: %v, %v", p, err)
	}
	if names, _ := os.ReadDir(dir); len(names) > 0 {
		t.Errorf("Check created %v", names)
	}
}
