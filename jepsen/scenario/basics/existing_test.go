package basics

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/jepsen/acceptance"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/lossy"
	"eggsfs/jepsen/netns"
	"eggsfs/jepsen/report"
	"eggsfs/jepsen/scenario"
)

// TestExistingClusterPasses follows the guide as a user without root: a killed node, a partition and a power loss.
// Everything else in the cluster is afterwards as it was.
func TestExistingClusterPasses(t *testing.T) {
	s := newSite(t)
	c := s.cluster
	scenario.Run(t, c, "mkdir", "/lab")
	scenario.Run(t, c, "policy", "set", "/lab", "files=changeable", "quota=10GiB")
	for _, content := range []string{"old", "new"} {
		local := filepath.Join(t.TempDir(), "results")
		require.NoError(t, os.WriteFile(local, []byte(strings.Repeat(content, 100_000)), 0o644))
		scenario.Run(t, c, "put", local, "/lab/results")
	}
	others := func() string {
		return scenario.Run(t, c, "ls", "/", "/lab") + scenario.Run(t, c, "cat", "/lab/results") +
			scenario.Run(t, c, "-o", "json", "snapshots", "/lab/results") +
			scenario.Run(t, c, "cluster", "get") + scenario.Run(t, c, "policy", "get", "/")
	}
	before := others()

	h := s.startRun(nobody, "--dir", "/lab")
	c.Node(1).Kill()
	h.await("outage: node \\w+ at " + c.Node(1).Addr)
	scenario.StartNode(t, c.Node(1))
	h.await("node \\w+ is back after")
	require.NoError(t, c.Network().Cut(netns.Between([]int{2}, []int{0, 1})))
	h.await("outage: node \\w+ at " + c.Node(2).Addr)
	require.NoError(t, c.Network().HealAll())
	h.await("node \\w+ is back after")
	require.NoError(t, syscall.Kill(-h.cmd.Process.Pid, syscall.SIGHUP)) // the operator's session ends
	h.awaitFiles(100)
	s.losePower(0.3, func() { h.await("outage: no node answers") })
	h.await("cluster is back after")
	h.interrupt()

	r := h.finish(0, "with a restart of all nodes at once", "its space is free")
	if e := r.Existing; e.Verified != e.Acknowledged || e.Verified < 100 || e.Blocks < e.Verified || len(r.Faults) < 5 {
		t.Errorf("the report has %+v and the outages %+v", e, r.Faults)
	}
	if after := others(); after != before {
		t.Errorf("the rest of the cluster has changed from\n%.2000s\nto\n%.2000s", before, after)
	}
	s.start(root, "verify", h.out).finish(2, "the run has removed")
}

// TestExistingClusterIgnoresSyncs: after a power loss of all nodes, the run names the lost files.
func TestExistingClusterIgnoresSyncs(t *testing.T) {
	for n := range seed.Runs(t, 2) {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			s := newSite(t)
			h := s.startRun(root, "--dir", "/", "--wait", "40s")
			match := []string{"", "blocks/"}[n%2] // all storage, or only the disks of blocks
			for _, d := range s.disks {
				d.SetFault(&lossy.Fault{Ignored: true, Match: match})
			}
			h.awaitFiles(20 + rand.New(rand.NewPCG(n, 0)).IntN(100))
			s.losePower(0, func() { h.await("outage: no node answers") })
			h.interrupt()
			r := h.finish(1, " is lost: ", "is kept")
			lost := r.Existing.Losses[0]
			if _, err := s.cluster.Eggs(t.Context(), "cat", lost.Path); err == nil || match != "" && len(lost.Disks) < 3 {
				t.Errorf("the report says that %s; reading it gives %v", lost, err)
			}
			s.start(root, "verify", h.out, "--wait", "5s").finish(1, " is lost: ", "FAILED blocks: ")
			scenario.Run(t, s.cluster, "stat", r.Existing.Dir)
		})
	}
}

// TestExistingClusterWithFlash: hard disks that ignore syncs fail, and honest ones pass. The run wrote only small files,
// which go to flash, so it passed hard disks that had never got a block.
func TestExistingClusterWithFlash(t *testing.T) {
	for _, c := range []struct {
		name, hdd string
		fault     *lossy.Fault
		code      int
	}{
		{"honest", report.Passed, nil, 0},
		{"the hard disks forget", report.Failed, &lossy.Fault{Ignored: true, Match: "hdd"}, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newSiteWith(t, func(n *cluster.Node) (args []string) {
				for _, disk := range []string{"hdd1,class=hdd", "hdd2,class=hdd", "flash,class=flash"} {
					name, _, _ := strings.Cut(disk, ",")
					require.NoError(t, os.Mkdir(filepath.Join(n.Data, name), 0o755))
					args = append(args, "--disk", filepath.Join(n.Data, disk))
				}
				return args
			})
			h := s.startRun(root, "--dir", "/", "--time", "2m") // a large file every 1.2 s
			for _, d := range s.disks {
				d.SetFault(c.fault)
			}
			h.awaitFilesIn("large/", 2) // the first may have been synced already
			h.awaitFilesIn("blocks/", 1)
			s.losePower(0, func() { h.await("outage: no node answers") })
			h.interrupt()
			e := h.finish(c.code, "with a restart of all nodes at once").Existing
			var blocks int64
			for _, d := range e.Disks {
				blocks += d.Blocks
				if want := map[string]string{"hdd": c.hdd, "flash": report.Passed}[d.Class]; d.State != want {
					t.Errorf("the report has %+v, want the state %q", d, want)
				}
			}
			if len(e.Disks) != 9 || blocks != e.Blocks {
				t.Errorf("%d disks have %d verified blocks, want 9 with %d", len(e.Disks), blocks, e.Blocks)
			}
		})
	}
}

// TestExistingClusterWithOneBadDisk: parity hides the damage, and the nodes repair it. The disk is named all the same,
// even if the harness has lost its power too, and verifies only after the repair.
func TestExistingClusterWithOneBadDisk(t *testing.T) {
	s := newSite(t)
	h := s.startRun(root, "--dir", "/")
	s.disks[1].SetFault(&lossy.Fault{Ignored: true, Match: "blocks/01/"})
	h.awaitFiles(100)
	s.start(root, "verify", h.out).finish(2, "still in progress")
	h.kill()
	s.losePower(0, func() {})
	require.NoError(t, s.cluster.WaitReady(t.Context()))
	for end := time.Now().Add(2 * time.Minute); ; time.Sleep(time.Second) {
		status, _ := s.cluster.Eggs(t.Context(), "status")
		if _, err := s.cluster.Eggs(t.Context(), "fsck"); err == nil && !strings.Contains(string(status), "is checking") {
			break
		} else if time.Now().After(end) {
			t.Fatalf("the blocks were not rebuilt: %v\n%s", err, status)
		}
	}
	for range 2 { // the evidence outlasts that of the node
		r := s.start(root, "verify", h.out).finish(1, "every node has restarted")
		// Nobody saw when the power failed, so there may be no evidence for the other disks.
		failed := slices.DeleteFunc(r.Failures(), func(v check.Verdict) bool { return v.Check == acceptance.EvidenceCheck })
		if len(failed) != 1 || !strings.Contains(failed[0].Text, filepath.Join(s.cluster.Node(1).Data, "blocks/01")) ||
			r.Existing.Verified != r.Existing.Acknowledged {
			t.Fatalf("the failures are %+v, and the files %+v", failed, r.Existing)
		}
		require.NoError(t, s.cluster.Node(1).Stop())
		scenario.StartNode(t, s.cluster.Node(1))
	}
}

// TestExistingClusterFaultCommand: Ctrl-C, even twice, leaves no node stopped.
func TestExistingClusterFaultCommand(t *testing.T) {
	s := newSite(t)
	calls, program := filepath.Join(s.dir, "calls"), filepath.Join(s.dir, "fault")
	require.NoError(t, os.WriteFile(program, fmt.Appendf(nil, "#!/bin/sh\necho \"$@\" >>%s\n", calls), 0o755))
	s.start(root, s.runArgs("--dir", "/", "--fault-command", program)...).finish(2, "was not confirmed")

	h := s.startRun(root, "--dir", "/", "--time", "2m", "--fault-command", program, "--yes")
	address := h.await("running .* stop \\S+ (\\S+),")[1]
	var stopped int
	for i, n := range s.cluster.Nodes() {
		if n.Addr == address {
			stopped = i
		}
	}
	h.interrupt()
	h.await("ending the workloads")
	h.interrupt()
	h.await("exiting")
	s.cluster.Node(stopped).Kill() // the program's effect is late
	h.finish(2, "eggsjepsen verify")
	host, _, _ := strings.Cut(address, ":")
	if got, _ := os.ReadFile(calls); string(got) != fmt.Sprintf("stop %s %s\nstart %[1]s %s\n", host, address) {
		t.Errorf("the program was called with:\n%s", got)
	}
	scenario.StartNode(t, s.cluster.Node(stopped))
	s.start(root, "verify", h.out).finish(0, "no restart of all nodes", "its space is free")
}

// TestExistingClusterRefusals: what can't work is refused before anything is written. A run without a fault says so.
func TestExistingClusterRefusals(t *testing.T) {
	s := newSite(t)
	c, wrongKey := s.cluster, scenario.Start(t, 1).Key()
	for dir, policy := range map[string]string{"/quota": "quota=20MiB", "/files": "files=100", "/budget": "history=1GiB"} {
		scenario.Run(t, c, "mkdir", "-p", dir+"/below")
		scenario.Run(t, c, "policy", "set", "--yes", dir, policy)
	}
	before := scenario.Run(t, c, "ls", "-R", "/")
	for want, args := range map[string][]string{
		"with the key " + wrongKey:  {"--dir", "/", "--key-file", wrongKey},
		"/none: does not exist":     {"--dir", "/none"},
		"an absolute path":          {},
		"half of the":               {"--dir", "/", "--space", "1000TiB"},
		"its quota leaves 20 MiB":   {"--dir", "/quota/below"},
		"files, and the run may":    {"--dir", "/files/below"},
		"could displace old":        {"--dir", "/budget/below"},
		"is not empty":              {"--dir", "/", "--out", s.dir},
		"conflicts with --cluster":  {"--dir", "/", "--nemesis", "kill-one"},
		"--fault-command: exec: \"": {"--dir", "/", "--fault-command", "/none"},
	} {
		h := s.start(root, s.runArgs(args...)...)
		h.finish(2, want)
		if _, err := os.Stat(h.out); err == nil && h.out != s.dir {
			t.Errorf("%v has made %s", args, h.out)
		}
	}
	if after := scenario.Run(t, c, "ls", "-R", "/"); after != before {
		t.Errorf("the cluster has changed from\n%s\nto\n%s", before, after)
	}
	h := s.start(root, s.runArgs("--dir", "/", "--time", "3s", "--space", "16MiB")...)
	r := h.finish(0, "1 passed") // on a busy machine, a node may really fail to answer
	if e := r.Existing; e.Bytes > e.Space || e.Mounts != 1 ||
		(len(r.Faults) == 0) != strings.Contains(h.output(), "this run met no fault") {
		t.Errorf("the report has %+v and the outages %+v", e, r.Faults)
	}
}

// readReport reads the report whose page a run has named.
func readReport(t *testing.T, page string) *report.Report {
	t.Helper()
	b, err := os.ReadFile(strings.TrimSuffix(page, "html") + "json")
	require.NoError(t, err)
	r := &report.Report{}
	require.NoError(t, json.Unmarshal(b, r))
	return r
}

// The users that run the harness.
var (
	root   *syscall.Credential
	nobody = &syscall.Credential{Uid: 65534, Gid: 65534}
)
