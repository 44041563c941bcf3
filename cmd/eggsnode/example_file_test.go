package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/pflag"

	"eggsfs/eggs"
	"eggsfs/internal/node"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/timerslack"
)

var update = flag.Bool("update", false, "rewrite packaging/eggsnode.yaml")

const (
	exampleFile = "../../packaging/eggsnode.yaml"
	unitFile    = "../../packaging/eggsnode.service"
)

const exampleHead = `# Settings of eggsnode. Remove the "#" before a setting to change it; a restart applies it.
#
# Every node of a cluster needs data, listen, join and key-file. For a new cluster, make the key with "eggs key new",
# and set create-cluster. A node without join creates a cluster of its own.
#
#     eggsnode --config /etc/eggsfs/eggsnode.yaml --check
#
# prints the effective settings, and what a start would do.
`

// examples are values of settings that have no default, or whose default is of no use to others.
var examples = map[string]string{
	"data": "/var/lib/eggsfs", "listen": "10.0.0.2:3447", "advertise": "eggs2.example.org:3447",
	"http": "127.0.0.1:5000", "join": "[10.0.0.1:3447, 10.0.0.2:3447]", "key-file": "/etc/eggsfs/cluster.key",
	"disk": "[/mnt/d1, /mnt/d2]", "failure-domain": "rack1", "roles": "[meta, block, upkeep]", "replicas": "3",
	"block-tls": "auto", "pprof": "127.0.0.1:6060", "backup-dir": "/mnt/safe", "repair-rate": "64 MiB",
	"scrub-rate": "100 MiB", "key-from": "/run/secrets/cluster.key", "memory-target": "8 GiB",
}

var presetText = regexp.MustCompile(` \(default:? [^()]*\)$`)

// exampleOf returns the file of settings that is installed: all that there are, as comments.
func exampleOf(t *testing.T, f *pflag.FlagSet) string {
	var b strings.Builder
	b.WriteString(exampleHead)
	f.VisitAll(func(f *pflag.Flag) {
		if f.Hidden || slices.Contains(onlyFlags, f.Name) {
			return
		}
		value := cmp.Or(examples[f.Name], f.DefValue)
		if value == "" {
			t.Errorf("--%s has neither a default nor an example", f.Name)
		}
		usage := f.Usage
		if preset := presetText.FindString(usage); strings.HasSuffix(preset, " "+value+")") {
			usage = strings.TrimSuffix(usage, preset)
		}
		fmt.Fprintf(&b, "\n# %s\n#%s: %s\n", usage, f.Name, value)
	})
	return b.String()
}

// TestGoldenExample: the file that is installed as /etc/eggsfs/eggsnode.yaml has every setting. It changes nothing as it
// is, and each of its lines is understood once its "#" is gone.
func TestGoldenExample(t *testing.T) {
	f := pflag.NewFlagSet("eggsnode", pflag.ContinueOnError)
	addFlags(f)
	want := exampleOf(t, f)
	if *update {
		require.NoError(t, os.WriteFile(exampleFile, []byte(want), 0o644))
	}
	if got, _ := os.ReadFile(exampleFile); string(got) != want {
		t.Error("packaging/eggsnode.yaml is out of date: make golden")
	}
	if _, s, err := given(t, want, nil, nil); err != nil || len(s.given) != 1 { // --data, which the test gives
		t.Errorf("as it is, it sets %v, %v", s.given, err)
	}
	lines := 0
	for line := range strings.Lines(want) {
		setting, ok := strings.CutPrefix(line, "#")
		if !ok || strings.HasPrefix(setting, " ") || setting == "\n" {
			continue
		}
		lines++
		if _, _, err := given(t, setting, nil, nil); err != nil {
			t.Errorf("%q: %v", setting, err)
		}
	}
	if lines < 15 {
		t.Errorf("only %d settings", lines)
	}
}

// TestUnit: the systemd unit gives a node the timer slack that it would otherwise start itself again for, and restarts it
// unless that has no use.
func TestUnit(t *testing.T) {
	unit, err := os.ReadFile(unitFile)
	require.NoError(t, err)
	for _, want := range []string{
		fmt.Sprintf("\nTimerSlackNSec=%dus\n", timerslack.Slack.Microseconds()),
		fmt.Sprintf("\nRestartPreventExitStatus=%d %d\n", exitUsage, exitRemoved),
	} {
		if !strings.Contains(string(unit), want) {
			t.Errorf("the unit has no line %q", want)
		}
	}
}

// TestExitCode: only under systemd does the exit code show that a node was removed. Scripts know that as a failure.
func TestExitCode(t *testing.T) {
	removed := &eggs.Error{Op: "node.Enrol", Kind: eggs.Permission, Err: &node.RemovedError{}}
	for socket, want := range map[string]int{"": exitFailure, "/run/systemd/notify": exitRemoved} {
		t.Setenv("NOTIFY_SOCKET", socket)
		if code := exitCode(errors.Join(removed, nil)); code != want {
			t.Errorf("with NOTIFY_SOCKET=%s a removed node ends with %d, want %d", socket, code, want)
		}
		if code := exitCode(&eggs.Error{Kind: eggs.InUse, Err: &node.CloneError{}}); code != want {
			t.Errorf("with NOTIFY_SOCKET=%s a clone ends with %d, want %d", socket, code, want)
		}
		if code := exitCode(&node.MigrationError{}); code != want {
			t.Errorf("with NOTIFY_SOCKET=%s a refused migration ends with %d, want %d", socket, code, want)
		}
		if code := exitCode(eggs.E("", eggs.Permission, "")); code != exitFailure {
			t.Errorf("another refusal is %d", code)
		}
	}
}

// TestExitCodeOfMissingAddress: systemd restarts a node whose address is not assigned yet.
func TestExitCodeOfMissingAddress(t *testing.T) {
	missing := &eggs.Error{Op: "wire.Listen", Kind: eggs.Invalid, Err: os.NewSyscallError("bind", syscall.EADDRNOTAVAIL)}
	for socket, want := range map[string]int{"": exitUsage, "/run/systemd/notify": exitFailure} {
		t.Setenv("NOTIFY_SOCKET", socket)
		if code := exitCode(missing); code != want {
			t.Errorf("with NOTIFY_SOCKET=%s the exit code is %d, want %d", socket, code, want)
		}
	}
}
