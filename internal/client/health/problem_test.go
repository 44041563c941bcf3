package health

import (
	"slices"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestWarnings: a cluster was healthy without a note at 94 %, and unavailable two files later.
func TestWarnings(t *testing.T) {
	const safely = " that survive the loss of a node"
	fill := func(percents ...uint64) func(scene) {
		return func(s scene) {
			for i, p := range percents {
				d := s.disk(1+i/2, i%2)
				d.Capacity, d.Free = 100<<30, (100-p)<<30
			}
		}
	}
	for _, c := range []struct {
		nodes  int
		change func(scene)
		want   []string
	}{
		{3, fill(84, 84, 84, 84, 84, 84), nil},
		{3, fill(85, 85, 85, 85, 85, 85), []string{"low-space: the disks are 85 % full"}},
		{4, fill(95), nil},
		{3, fill(95), []string{"low-space: the disks are 50 % full, but only 20 GiB more fit in files of 4+2" + safely}},
		{4, func(s scene) {
			fill(90)(s)
			s.disk(1, 0).Class = uint32(eggs.ClassFlash)
		}, []string{"low-space: the flash disks are 90 % full"}},
		{4, func(s scene) { // the free space of disks that take no blocks does not count
			fill(0, 0, 99, 99, 99, 99, 99, 99)(s)
			s.facts.Disks[0].Draining = true
			s.facts.Disks[1].NoWrite = true
		}, []string{"low-space: the writable disks are 99 % full"}},
		{4, func(s scene) {
			fill(0, 0, 99)(s)
			s.facts.Disks[0].Draining = true
			s.disk(1, 1).ReadOnly = "input/output error"
		}, []string{"low-space: the writable disks are 50 % full, but only 4.0 GiB more fit in files of 4+2" + safely}},
		{3, func(s scene) {
			s.Nodes[0].Volumes = &wire.VolumeList{NearLimit: 1, Volumes: []*wire.VolumeStatus{{Path: []byte("/v")}, {}}}
		}, []string{"volume-near-limit: volume /v is at 90 % of a limit or more"}},
		{3, func(s scene) { s.Nodes[0].Backup = nil }, nil},
		{3, func(s scene) {
			for _, n := range s.Nodes {
				n.Backup = nil
			}
		}, []string{"no-backups: the metadata is not backed up automatically"}},
	} {
		s := sceneOf(c.nodes)
		s.RootSpans = sceneOf(3).facts.DefaultSpans()
		c.change(s)
		s.run()
		var got []string
		for _, w := range s.Warnings {
			got = append(got, w.Code+": "+w.What)
		}
		if !slices.Equal(got, c.want) || len(s.Notes) != len(c.want) || s.State != Healthy {
			t.Errorf("%s with warnings %q and notes %q, want healthy with %q", s.State, got, s.Notes, c.want)
		}
	}
}

// TestProblemsNameDrives: each kind of trouble with a disk says which drive to pull, once.
func TestProblemsNameDrives(t *testing.T) {
	subject := eggs.DiskID(id(10)).String()
	for code, change := range map[string]func(scene){
		"disk-failed":     func(s scene) { s.disk(1, 0).Error = "input/output error" },
		"disk-missing":    func(s scene) { s.lose(1, 0) },
		"disk-retired":    func(s scene) { s.facts.Disks[0].Retired = true },
		"disk-corrupting": func(s scene) { s.disk(1, 0).Corrupting = true },
		"disk-hangs": func(s scene) {
			s.Nodes[0].Problems = []*wire.Problem{{Code: "disk-hangs", Subject: subject, What: "disk /mnt/d0 hangs"}}
		},
	} {
		s := sceneOf(4)
		s.facts.Disks[0].Path, s.facts.Disks[0].Drive = "/mnt/d0", "sdc, ata-X"
		change(s)
		Diagnose(s.Input)
		got := Diagnose(s.Input).Problems
		if !slices.ContainsFunc(got, func(p *wire.Problem) bool {
			return p.Code == code && p.Subject == subject && strings.Contains(p.What, "/mnt/d0") &&
				strings.Count(p.What, "; last seen as sdc, ata-X") == 1
		}) {
			t.Errorf("%s: %v", code, got)
		}
	}
}
