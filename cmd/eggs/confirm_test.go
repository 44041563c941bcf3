package main

import (
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// typed runs a command line on a terminal with some input, and returns its exit code and standard error.
func (s commandScript) typed(line, input string) (int, string) {
	screen, tty := clitest.Terminal(s.T)
	_, err := screen.WriteString(input)
	require.NoError(s, err)
	defer func(in, out *os.File) { os.Stdin, os.Stderr = in, out }(os.Stdin, os.Stderr)
	os.Stdin, os.Stderr = tty, tty
	code := cli.Report(execute(s.Context(), append(strings.Fields(line), s.flags...)))
	tty.Close()
	shown, _ := io.ReadAll(screen) // it ends with EIO
	return code, string(shown)
}

// TestRemovedProtection: snapshot=6m, meant as months, erased deleted files without a word. Each such command is
// declined twice. It must then still have the same loss to report, so it has changed nothing.
func TestRemovedProtection(t *testing.T) {
	needs.Time(t)
	s := newCommandScript(t)
	s.run(cli.ExitOK, "mkdir /d /d/sub /d/own /e")
	s.run(cli.ExitOK, "volume make /v snapshot=6m", "its retention is 6 minutes")
	clitest.Write(t, s.c, s.attr("/d").ID, "f", "text")
	for _, x := range []struct {
		line, want   string // without want, nothing is lost
		onlyTerminal bool
	}{
		{line: "policy set /d snapshot=1y+5 quota=1TB"},
		{line: "policy set /d snapshot=2y", want: "becomes 730 days, was 365 days and at least 5 versions"},
		{line: "policy set /d snapshot=until-deleted", want: "Clients can delete an old version after 1 day"},
		{line: "policy set -q /d snapshot=1mo", want: "becomes 30 days, was until-deleted"},
		{line: "policy set /d/sub snapshot=6m", want: "becomes 6 minutes, was 30 days"},
		{line: "policy set /d/sub snapshot=inherit"},
		{line: "policy set /d/own snapshot=30d"},
		{line: "mv /d/own /e"},
		{line: "mv /d/sub /e", want: "/d/sub: the retention becomes 1 day, was 30 days"},
		{line: "ln /d/f /e/f"},
		{line: "policy set /e/f snapshot=1y"},
		{line: "policy set /e/f snapshot=inherit", want: "becomes 30 days, was 365 days"},
		{line: "policy set /d snapshot=inherit", want: "becomes 1 day, was 30 days"},
		{line: "policy set / snapshot=36h"},
		{line: "policy set / snapshot=inherit", want: "becomes 1 day, was 1 day 12 hours"},
		{line: "policy set /d span=1MiB:1+3"},
		{line: "policy set /d span=64KiB:1+0,2MiB:1+3", want: "blocks: 1+0 up to 64 KiB, was 1+3"},
		{line: "policy set /d span=inherit", want: "for the largest, was 1+3"},
		{line: "policy set /d versions=deletable", want: "S3 clients can delete old versions"},
		{line: "snapshot make --expire 6mo /d a"},
		{line: "snapshot make --expire 6m /d b", want: "6 minutes"},
		{line: "snapshot hold /d a"},
		{line: "snapshot hold --undo /d a", want: "without its hold, the snapshot a expires at 2"},
		{line: "snapshot remove /d a", want: "can't be restored", onlyTerminal: true},
		{line: "snapshot schedule /d daily=30 monthly=12"},
		{line: "snapshot schedule /d monthly=24", want: "daily=30 is dropped"},
		{line: "snapshot schedule /d monthly=6", want: "keeps 6 monthly snapshots, was 24"},
		{line: "snapshot schedule /d none", want: "monthly=6 is dropped"},
		{line: "volume remove /v", want: "neither the volume nor its deleted files can be undeleted"},
	} {
		if x.want == "" {
			if code, shown := s.typed(x.line, "n\n"); code != cli.ExitOK {
				t.Fatalf("eggs %s: exit code %d; it printed\n%s", x.line, code, shown)
			}
			continue
		}
		for _, no := range []string{"\n", "\x04"} {
			code, shown := s.typed(x.line, no)
			before, after, _ := strings.Cut(shown, "[y/N]")
			if code != cli.ExitFailure || !strings.Contains(before, x.want) || !strings.Contains(after, "not confirmed") {
				t.Errorf("eggs %s: exit code %d; it printed\n%s\nwant %q", x.line, code, shown, x.want)
			}
		}
		if x.onlyTerminal {
			x.want = ""
		}
		s.run(cli.ExitOK, x.line, x.want)
	}
	s.typed("policy set /e snapshot=2h", "y\n")
	s.run(cli.ExitOK, "policy set /e snapshot=2h", "the retention stays 2 hours")
	s.typed("policy set --yes /e snapshot=1h", "n\n")
	s.run(cli.ExitOK, "policy set /e snapshot=6mo", "becomes 180 days, was 1 hour")

	_, err := s.c.PreviewPolicy(t.Context(), s.attr("/e").ID, nil, client.TagSnapshot)
	require.NoError(t, err)
	if p, err := s.c.Policies(t.Context(), s.attr("/e").ID); err != nil || p.Snapshot.KeepFor != 180*24*time.Hour {
		t.Errorf("a preview has changed the cached policy to %v: %v", p.Snapshot, err)
	}
}
