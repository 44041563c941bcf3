package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/ports"
	"eggsfs/internal/testing/require"
)

// withCluster starts a cluster in memory, has the variables name it, and changes to an empty working directory. It
// returns a function that runs a command line.
func withCluster(t *testing.T) func(line string) (code int, out string) {
	w := memcluster.New(t, memcluster.Config{})
	t.Setenv("EGGS_CLUSTER", w.Nodes[0].Addr)
	t.Setenv("EGGS_KEY_FILE", keyFile(t, w))
	t.Chdir(t.TempDir())
	return func(line string) (int, string) { return runCommand(t, strings.Fields(line)) }
}

// TestUnsupportedIsRefused: a command line of which a part would have no effect fails, and names that part.
func TestUnsupportedIsRefused(t *testing.T) {
	run := withCluster(t)
	for _, x := range []struct {
		line, want string
		code       int
	}{
		{"ls -lh -o json", "--human-readable is not supported with -o json", cli.ExitUsage},
		{"lss /", `unknown command "lss"`, cli.ExitUsage},
		{"--nothing ls /", "unknown", cli.ExitUsage},
		{"ls --nothing", "unknown flag", cli.ExitUsage},
		{"completion bash more", `unknown command "more"`, cli.ExitUsage},
		{"doctor --json -o table", "--output is not supported with --json", cli.ExitUsage},
		{"chown -h 1 /", "-h is not supported", cli.ExitUsage},
		{"find / -h", "-h is not supported", cli.ExitUsage},
		{"policy sett / snapshot=0", `unknown command "sett"`, cli.ExitUsage},
		{"key revok ci", `unknown command "revok"`, cli.ExitUsage},
		{"node rm a", `unknown command "rm"`, cli.ExitUsage},
		{"completion tcsh", `unknown command "tcsh"`, cli.ExitUsage},
		{"-- ls", `unknown command "ls"`, cli.ExitUsage},
		{"help nothing", `unknown command "nothing"`, cli.ExitUsage},
		{"help node rm", `unknown command "rm"`, cli.ExitUsage},
		{"version -o yaml", "must be table or json", cli.ExitUsage},
		{"find -o yaml", "must be table or json", cli.ExitUsage},
		{"ls --timeout -1s", "must not be negative", cli.ExitUsage},
		{"du -s -d 2", "--depth is not supported with --summary", cli.ExitUsage},
		{"du -d -1", "must not be negative", cli.ExitUsage},
		{"events -n -1", "must not be negative", cli.ExitUsage},
		{"find -print0 -o json", "--print0 is not supported", cli.ExitUsage},
		{"find -newer=", "must not be empty", cli.ExitUsage},
		{"gc --transient=", "must not be empty", cli.ExitUsage},
		{"gc --transient 1 --transient 2", "only once", cli.ExitUsage},
		{"find -newer / -newer /", "only once", cli.ExitUsage},
		{"undelete --as= /f", "must not be empty", cli.ExitUsage},
		{"undelete --unfinished --replace", "--replace is not supported", cli.ExitUsage},
		{"undelete --unfinished --as g /", "--as is not supported", cli.ExitUsage},
		{"undelete --unfinished --as d/g /f", "without a directory", cli.ExitUsage},
		{"policy set / snapshot=1h snapshot=inherit", "both a value and inherit", cli.ExitUsage},
		{"backup -", `"-" is not supported`, cli.ExitUsage},
		{"restore file --data d --key-file k", "--key-file is not supported", cli.ExitUsage},
		{"-o json key make --role reader ci", "path of the new key file", cli.ExitUsage},
		{"dev --nodes 0 --key-file k", "--key-file is not supported", cli.ExitUsage},
		{"put - /", "standard input needs the name of a file", cli.ExitFailure},
	} {
		if code, out := run(x.line); code != x.code || !strings.Contains(out, x.want) {
			t.Errorf("eggs %s: exit code %d, want %d and %q; it printed %.200q", x.line, code, x.code, x.want, out)
		}
	}
}

// TestHumanSizes: -h of ls and du means what it does in the system's commands. It once printed the help.
func TestHumanSizes(t *testing.T) {
	run := withCluster(t)
	require.NoError(t, os.WriteFile("f", make([]byte, 1536), 0o600))
	for _, x := range [][2]string{
		{"put f /", ""}, {"ls -l", " 1536 "}, {"ls -lh", " 1.5KiB "}, {"du -sh", "1.5 KiB "}, {"du -h /", "1.5 KiB "},
	} {
		if code, out := run(x[0]); code != cli.ExitOK || !strings.Contains(out, x[1]) || strings.Contains(out, "Usage:") {
			t.Errorf("eggs %s: exit code %d; it printed %q, want %q", x[0], code, out, x[1])
		}
	}
}

// TestRepeatedCopy: as the help says, DIR/. copies to the same place whether or not that exists, and DIR does not.
func TestRepeatedCopy(t *testing.T) {
	run := withCluster(t)
	require.NoError(t, os.MkdirAll("d/e", 0o700))
	for range 2 {
		for _, line := range []string{"put -r d/. /same", "put -r d /nested", "get -r /same/. back"} {
			if code, out := run(line); code != cli.ExitOK {
				t.Fatalf("eggs %s: exit code %d: %s", line, code, out)
			}
		}
	}
	if _, out := run("ls /same /nested"); out != "/same:\ne\n\n/nested:\nd\ne\n" {
		t.Errorf("the copies have %q", out)
	}
	if all, err := filepath.Glob("back/*"); err != nil || len(all) != 1 || all[0] != "back/e" {
		t.Errorf("the local copy has %q, %v", all, err)
	}
}

// TestHelpIsPrinted: the ways to ask for the help succeed.
func TestHelpIsPrinted(t *testing.T) {
	for _, line := range []string{
		"-h", "help", "node", "node -h", "help node list", "du -h", "--cluster a du -h", "du -s / --help", "find -h",
		"find / -help",
	} {
		if code, out := runCommand(t, strings.Fields(line)); code != cli.ExitOK || !strings.Contains(out, "Usage:") {
			t.Errorf("eggs %s: exit code %d; it printed %.200q", line, code, out)
		}
	}
}

// TestJSONOutput: with -o json a command that reports something prints JSON, also when there is nothing to report.
func TestJSONOutput(t *testing.T) {
	run := withCluster(t)
	for _, line := range []string{"version", "check", "migrate"} {
		if code, out := run(line + " -o json"); code != cli.ExitOK || !json.Valid([]byte(out)) {
			t.Errorf("eggs %s -o json: exit code %d; it printed %q", line, code, out)
		}
	}
}

// TestLineForEachAddress: the error named all addresses, and the cause at one of them.
func TestLineForEachAddress(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	unused := func() string {
		addr, release, err := ports.Reserve()
		require.NoError(t, err)
		t.Cleanup(release)
		return addr
	}
	a, b := unused(), unused()
	s := commandScript{t, nil, []string{"--cluster", a + "," + b, "--key-file", keyFile(t, w)}}
	s.run(cli.ExitUnreachable, "ls / --timeout 100ms", "eggs: no node answers at any address: "+a+" ", " "+b+" ")
}

// TestExplainByID: ok-to-stop and --lost name files by their ids, also deleted ones, and explain refused those.
func TestExplainByID(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(time.Hour, 0))
	memcluster.Put(t, c, eggs.Root, "f", 60_000)
	a, err := c.Walk(t.Context(), "/f")
	require.NoError(t, err)
	require.NoError(t, c.Unlink(t.Context(), eggs.Root, "f", a.ID))
	for id, want := range map[eggs.InodeID]int{a.ID: cli.ExitOK, a.ID + 1<<40: cli.ExitNotFound} {
		code, out := runCommand(t, []string{"explain", id.String(), "--cluster", w.Nodes[0].Addr, "--key-file", keyFile(t, w)})
		if code != want || want == cli.ExitOK && !strings.Contains(out, "span at 0") {
			t.Errorf("explain %s: exit code %d, want %d:\n%s", id, code, want, out)
		}
	}
}

func TestTopByUsage(t *testing.T) {
	for _, line := range []string{"top --by pod", "top --by=", "top --by job --mount 127.0.0.1:1"} {
		if code, out := runCommand(t, strings.Fields(line)); code != cli.ExitUsage || !strings.Contains(out, "--by") {
			t.Errorf("eggs %s: exit code %d\n%s", line, code, out)
		}
	}
}
