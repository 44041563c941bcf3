package datadir

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/node/config"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestForgottenDisk: a node that was restarted without one of its disks reported no problem. It must report the missing
// disk until that is back, on another node or retired.
func TestForgottenDisk(t *testing.T) {
	data := t.TempDir()
	s := Setup{Config: &config.Config{Data: data}, Event: ignoreEvent}
	id := &Identity{Roles: config.RoleBlock}
	start := func(paths ...string) (serves, absent string) {
		t.Helper()
		s.Config.Disks = nil
		for _, p := range paths {
			s.Config.Disks = append(s.Config.Disks, config.Disk{Path: p})
		}
		require.NoError(t, s.rememberDisks(id))
		var a, b []string
		var served []*wire.DiskStatus
		for i := range id.Disks {
			d := &id.Disks[i]
			if d.ID == "" { // opening makes it one
				d.ID = eggs.DiskID(d.Path[len(d.Path)-1]).String()
			}
			k, _ := eggs.ParseNodeID(d.ID)
			served = append(served, &wire.DiskStatus{Id: uint64(k)})
			a = append(a, d.Path)
		}
		facts := &wire.Facts{Disks: []*wire.DiskFact{{Id: '1', Node: 7}, {Id: '2', Node: 7}, {Id: '3', Node: 8}}}
		for _, d := range id.AbsentDisks(7, served, facts) {
			b = append(b, d.Path)
		}
		return strings.Join(a, " "), strings.Join(b, " ")
	}
	for _, x := range []struct {
		paths          []string
		serves, absent string
	}{
		{[]string{"/d1", "/d2", "/d3"}, "/d1 /d2 /d3", ""},
		{nil, "/d1 /d2 /d3", ""},
		{[]string{"/d1"}, "/d1", "/d2"}, // 3 is served elsewhere now
		{nil, "/d1", "/d2"},
		{[]string{"/d1", "/new/2"}, "/d1 /new/2", ""}, // the same disk at another place
		{[]string{"/d2", "/d1"}, "/d2 /d1", ""},
	} {
		if serves, absent := start(x.paths...); serves != x.serves || absent != x.absent {
			t.Errorf("started with %q: serves %q, misses %q; want %q and %q", x.paths, serves, absent, x.serves, x.absent)
		}
	}
}

// TestSimulatedDisksStay: when real disks are added to a node, its simulated ones go on serving, because they have
// blocks.
func TestSimulatedDisksStay(t *testing.T) {
	data := t.TempDir()
	s := Setup{Config: &config.Config{Data: data, BlockServices: 2}, Event: ignoreEvent}
	id := &Identity{Roles: config.RoleBlock}
	require.NoError(t, s.rememberDisks(id))
	id.Disks[0].ID, id.Disks[1].ID = "00000000000000a0", "00000000000000a1"
	s.Config.BlockServices, s.Config.Disks = 0, []config.Disk{{Path: "/d1"}}
	want := []string{"/d1", filepath.Join(data, "blocks", "00"), filepath.Join(data, "blocks", "01")}
	for range 2 {
		require.NoError(t, s.rememberDisks(id))
		var got []string
		for _, d := range id.Disks {
			got = append(got, d.Path)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("serves %q, want %q", got, want)
		}
	}
	id.Disks[1].Retired = true
	if err := s.rememberDisks(id); err != nil || len(id.Disks) != 2 {
		t.Errorf("a retired one stays: %v, %v", err, id.Disks)
	}
}
