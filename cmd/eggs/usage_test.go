package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/backup"
	"eggsfs/internal/testing/memcluster"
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
		{"ls -lh -o json", "--human-readable is not supported with -o json", exitUsage},
		{"lss /", `unknown command "lss"`, exitUsage},
		{"--nothing ls /", "unknown", exitUsage},
		{"ls --nothing", "unknown flag", exitUsage},
		{"completion bash more", `unknown command "more"`, exitUsage},
		{"doctor --json -o table", "--output is not supported with --json", exitUsage},
		{"chown -h 1 /", "-h is not supported", exitUsage},
		{"find / -h", "-h is not supported", exitUsage},
		{"policy sett / snapshot=0", `unknown command "sett"`, exitUsage},
		{"key revok ci", `unknown command "revok"`, exitUsage},
		{"node rm a", `unknown command "rm"`, exitUsage},
		{"completion tcsh", `unknown command "tcsh"`, exitUsage},
		{"-- ls", `unknown command "ls"`, exitUsage},
		{"help nothing", `unknown command "nothing"`, exitUsage},
		{"help node rm", `unknown command "rm"`, exitUsage},
		{"version -o yaml", "must be table or json", exitUsage},
		{"find -o yaml", "must be table or json", exitUsage},
		{"ls --timeout -1s", "must not be negative", exitUsage},
		{"du -s -d 2", "--depth is not supported with --summary", exitUsage},
		{"du -d -1", "must not be negative", exitUsage},
		{"events -n -1", "must not be negative", exitUsage},
		{"find -print0 -o json", "--print0 is not supported", exitUsage},
		{"find -newer=", "must not be empty", exitUsage},
		{"gc --transient=", "must not be empty", exitUsage},
		{"gc --transient 1 --transient 2", "only once", exitUsage},
		{"find -newer / -newer /", "only once", exitUsage},
		{"undelete --as= /f", "must not be empty", exitUsage},
		{"undelete --unfinished --replace", "--replace is not supported", exitUsage},
		{"undelete --unfinished --as g /", "--as is not supported", exitUsage},
		{"undelete --unfinished --as d/g /f", "without a directory", exitUsage},
		{"policy set / snapshot=1h snapshot=inherit", "both a value and inherit", exitUsage},
		{"backup -", `"-" is not supported`, exitUsage},
		{"restore file --data d --key-file k", "--key-file is not supported", exitUsage},
		{"-o json key make --role reader ci", "path of the new key file", exitUsage},
		{"dev --nodes 0 --key-file k", "--key-file is not supported", exitUsage},
		{"put - /", "standard input needs the name of a file", exitFailure},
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
		if code, out := run(x[0]); code != exitOK || !strings.Contains(out, x[1]) || strings.Contains(out, "Usage:") {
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
			if code, out := run(line); code != exitOK {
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
		if code, out := runCommand(t, strings.Fields(line)); code != exitOK || !strings.Contains(out, "Usage:") {
			t.Errorf("eggs %s: exit code %d; it printed %.200q", line, code, out)
		}
	}
}

// TestJSONOutput: with -o json a command that reports something prints JSON, also when there is nothing to report.
func TestJSONOutput(t *testing.T) {
	run := withCluster(t)
	for _, line := range []string{"version", "check", "migrate"} {
		if code, out := run(line + " -o json"); code != exitOK || !json.Valid([]byte(out)) {
			t.Errorf("eggs %s -o json: exit code %d; it printed %q", line, code, out)
		}
	}
}

// TestExplainCheckOfDirectory: without -r, --check of a directory would verify no block.
func TestExplainCheckOfDirectory(t *testing.T) {
	c := memcluster.New(t, memcluster.Config{}).Client()
	if _, err := explain(t.Context(), c, "/", false, true); !errors.Is(err, eggs.IsDir) {
		t.Errorf("got %v, want IsDir", err)
	}
}

// TestBackupToPipe: the name of a backup is not appended to the backup.
func TestBackupToPipe(t *testing.T) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	defer func(was *os.File) { os.Stdout = was }(os.Stdout)
	os.Stdout = w
	require.NoError(t, printBackup(&options{quiet: true}, fmt.Sprint("/dev/fd/", w.Fd()), backup.Totals{}))
	w.Close()
	if out, err := io.ReadAll(r); err != nil || len(out) > 0 {
		t.Errorf("%q was appended, %v", out, err)
	}
}
