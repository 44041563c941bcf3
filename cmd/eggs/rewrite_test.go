package main

import (
	"strings"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
)

// TestRewriteAndLoss: what an operator sees of rewrite, and of declaring a disk lost. That used to succeed without a
// word although files depended on the disk. DISK has the first block of each span.
func TestRewriteAndLoss(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	for _, d := range w.Disks() {
		w.SetDisk(t.Context(), c, d.ID, "")
	}
	memcluster.Put(t, c, memcluster.Mkdir(t, c, eggs.Root, "d"), "f", 20_000)
	key := keyFile(t, w)
	disks := strings.NewReplacer("DISK", w.Disks()[0].ID.String(), "OTHER", w.Disks()[1].ID.String())
	for _, x := range []struct {
		line, want string
		code       int
	}{
		{"rewrite /no", "/no: does not exist", cli.ExitNotFound},
		{"ln -s d /link", "", cli.ExitOK},
		{"rewrite /link", "it is a symlink", cli.ExitFailure},
		{"policy set /d span=64KiB:1+0", "", cli.ExitOK},
		{"rewrite -n /d", "4+2 to 1+0: 1 spans\n1 files examined, 1 to rewrite", cli.ExitOK},
		{"rewrite -o json /d", `"rewritten_files": 1,`, cli.ExitOK},
		{"rewrite /d /no", "1 files examined, 0 rewritten", cli.ExitPartly},
		{"disk retire --lost DISK", "1 file (20 KiB) would be lost", cli.ExitFailure},
		{"disk retire --accept-data-loss DISK", "needs --lost", cli.ExitUsage},
		{"disk retire --lost OTHER", "would be lost: 0 files", cli.ExitOK},
		{"policy set /d span=64KiB:2+1", "", cli.ExitOK},
		{"disk retire --lost --accept-data-loss DISK", "is retired", cli.ExitOK},
	} {
		args := append(strings.Fields(disks.Replace(x.line)), "--cluster", w.Nodes[0].Addr, "--key-file", key)
		if code, out := runCommand(t, args); code != x.code || !strings.Contains(out, x.want) {
			t.Errorf("eggs %s: exit code %d, want %d; it printed\n%s\nwant\n%s", x.line, code, x.code, out, x.want)
		}
	}
	w.Disks()[0].Lose()
	args := []string{"rewrite", "/", "--cluster", w.Nodes[0].Addr, "--key-file", key}
	if code, out := runCommand(t, args); code != cli.ExitPartly || !strings.Contains(out, "/d/f") {
		t.Errorf("rewrite of a lost file: exit code %d; it printed\n%s", code, out)
	}
}

// TestRewriteAsks: any client can lower a policy, so the operator must hear of it before files lose parity.
func TestRewriteAsks(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	for _, d := range w.Disks() {
		w.SetDisk(t.Context(), c, d.ID, "")
	}
	memcluster.Put(t, c, eggs.Root, "f", 20_000)
	s := commandScript{t, c, []string{"--cluster", w.Nodes[0].Addr, "--key-file", keyFile(t, w)}}
	s.run(cli.ExitOK, "policy set / span=64KiB:1+0")
	const loss = "less redundancy for 1 span, in data+parity blocks: 1+0, was 4+2"
	if code, shown := s.typed("rewrite /", "n\n"); code != cli.ExitFailure || !strings.Contains(shown, loss) {
		t.Errorf("exit code %d; it printed\n%s", code, shown)
	}
	s.run(cli.ExitOK, "rewrite /", loss, "1 rewritten")
}
