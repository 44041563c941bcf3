package main

import (
	"os"
	"strings"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// markErased does what the collector does before it erases for a directory's budget, and returns the printed time.
func (s commandScript) markErased(p string) string {
	s.Helper()
	dir := s.attr(p)
	_, err := s.c.Shard(s.Context(), dir.ID.Shard(), &wire.Verb{Verb: &wire.Verb_MarkErased{MarkErased: &wire.MarkErased{
		Dir: uint64(dir.ID), Until: 1 << 62, MaxBytes: dir.Policies.GetHistory().GetMaxBytes(),
	}}})
	require.NoError(s, err)
	budgets, err := inspect.BudgetsOf(s.Context(), s.c, p, dir.ID)
	require.NoError(s, err)
	return cli.FormatChangeTime(inspect.CompleteSince(budgets))
}

// omits runs a command line that must succeed without printing a text.
func (s commandScript) omits(line, text string) {
	s.Helper()
	code, out := runCommand(s.T, append(strings.Fields(line), s.flags...))
	if code != cli.ExitOK || strings.Contains(out, text) {
		s.Errorf("eggs %s: exit code %d, want no %q in\n%s", line, code, text, out)
	}
}

// putAndRemove leaves an old version.
func (s commandScript) putAndRemove(dir eggs.InodeID, name string, size int) {
	s.Helper()
	memcluster.Put(s, s.c, dir, name, size)
	require.NoError(s, s.c.Unlink(s.Context(), dir, name, 0))
}

// TestBudgetIsShown: each command that reports on old versions names the budgets, and the time since which the history
// is complete. That outlasts the budget and its directory, and does not reach into a volume.
func TestBudgetIsShown(t *testing.T) {
	needs.Time(t)
	s := newCommandScript(t)
	s.run(cli.ExitOK, "mkdir -p /h/a/d")
	s.omits("df /h/a", "history")
	s.omits("policy get /h/a -o json", "Budgets")
	s.run(cli.ExitOK, "policy set /h history=1GiB")
	s.run(cli.ExitOK, "policy set /h/a history=1MiB")
	s.run(cli.ExitOK, "policy get /h/a/d",
		"history 0 B of 1.0 MiB in old versions below /h/a; nothing was erased early history 0 B of 1.0 GiB")
	s.run(cli.ExitOK, "df /h/a", "disks (")
	if quotas, err := s.c.Quotas(t.Context(), s.attr("/h/a").ID); err != nil || len(quotas) > 0 {
		t.Errorf("a budget is a limit for writers: %v, %v", quotas, err)
	}

	dir := s.attr("/h/a/d").ID
	s.putAndRemove(dir, "early", 1)
	s.omits("undelete -n /h/a/d/early", "complete")
	since := s.markErased("/h")
	s.putAndRemove(dir, "late", 1)
	for _, command := range []string{"df", "policy get", "snapshots"} {
		s.run(cli.ExitOK, command+" /h/a/d", "below /h/a; complete since "+since)
		s.run(cli.ExitOK, command+" /h/a/d -o json", `"complete_since": "`, `_bytes": 1048576`)
	}
	warning := "the history is complete only since " + since
	s.omits("undelete -n /h/a/d/late", "complete")
	s.run(cli.ExitOK, "undelete -n -q /h/a/d/early", warning)
	s.run(cli.ExitOK, "undelete -n -o json /h/a/d/early", warning)
	s.run(cli.ExitNotFound, "undelete /h/a/d/none/f", warning)
	s.run(cli.ExitNotFound, "undelete --at 2001-01-01T00:00:00Z /h/a/d/late", warning)

	s.run(cli.ExitOK, "volume make /h/v history=2MiB")
	s.run(cli.ExitOK, "policy get /h/v", "of 2.0 MiB in old versions below /h/v; nothing was erased early")
	s.omits("policy get /h/v", "1.0 GiB")

	s.run(cli.ExitOK, "policy set /h history=none")
	s.run(cli.ExitOK, "df /h", "the budget of /h was removed; complete since "+since)
	since = s.markErased("/h/a")
	s.run(cli.ExitOK, "rm -r /h/a")
	s.run(cli.ExitOK, "undelete -n /h/a/d/late", "the history is complete only since "+since)
	s.run(cli.ExitOK, "snapshots /h/a/d", "below /h/a; complete since "+since)
}

// TestErasedFileIsNamed: a copy of a past time once lacked it, and exited with 0.
func TestErasedFileIsNamed(t *testing.T) {
	needs.Time(t)
	s := newCommandScript(t)
	s.run(cli.ExitOK, "mkdir -p /h/d")
	dir := s.attr("/h/d").ID
	memcluster.Put(s, s.c, dir, "note", 1)
	memcluster.Put(s, s.c, dir, "big", 5000)
	at := "--at " + cli.ExactTime(s.attr("/h/d").Ctime)
	s.run(cli.ExitOK, "rm -r /h/d")
	memcluster.Erase(t, s.c, dir, "big")

	const cause = "its content has been erased"
	local := t.TempDir()
	s.run(cli.ExitOK, "snapshots /h/d", "erased 4.9 KiB")
	s.run(cli.ExitOK, "snapshots --who /h/d/big -o json", `"state": "erased"`, `"program": "`)
	s.run(cli.ExitOK, "ls -l "+at+" /h/d", "erased ? ? big")
	s.run(cli.ExitOK, "ls -o json "+at+" /h/d", `"size": -1`, `"erased": true`)
	s.run(cli.ExitPartly, "find "+at+" /h/d -size +0c", "/h/d/note", "/h/d/big", cause)
	s.run(cli.ExitFailure, "cat "+at+" /h/d/big", cause)
	s.run(cli.ExitPartly, "get -r "+at+" /h/d "+local, "/h/d/big", cause)
	s.run(cli.ExitPartly, "cp -r "+at+" /h/d /copy", "/h/d/big", cause)
	s.run(cli.ExitNotFound, "undelete /h/d/big", cause)
	s.run(cli.ExitPartly, "undelete -r /h/d", "/h/d/big", cause)
	for _, p := range []string{"/copy", "/h/d"} {
		s.run(cli.ExitOK, "ls "+p, "note")
		s.omits("ls "+p, "big")
	}
	if got, err := os.ReadDir(local + "/d"); err != nil || len(got) != 1 || got[0].Name() != "note" {
		t.Errorf("get has copied %v: %v", got, err)
	}
	memcluster.Check(t, s.c)
}

// TestSnapshotsOfDirectory: it once said that nothing was deleted in a tree of which it had read only the top.
func TestSnapshotsOfDirectory(t *testing.T) {
	s := newCommandScript(t)
	s.run(cli.ExitOK, "mkdir -p /p/d")
	s.putAndRemove(s.attr("/p/d").ID, "f", 1)
	s.run(cli.ExitOK, "snapshots /p", "directly there", "subdirectories were not read", "-r --dry-run /p")
	s.omits("snapshots /p/d/f", "subdirectories")
}

// TestBudgetIsALoss: a new or lower budget is reported like a shorter retention, and so is a limit that is exceeded.
func TestBudgetIsALoss(t *testing.T) {
	needs.Time(t)
	s := newCommandScript(t)
	s.run(cli.ExitOK, "mkdir /h /other")
	s.putAndRemove(s.attr("/h").ID, "f", 10<<10)
	s.run(cli.ExitUsage, "policy set /h history=0", "history=none")
	s.run(cli.ExitOK, "policy set -q /h history=1MiB", "/h: the budget for old versions becomes 1.0 MiB, was unlimited")
	s.omits("policy set /h history=1MiB", "budget")
	s.omits("policy set /h history=2MiB", "budget")
	s.run(cli.ExitOK, "policy set /h history=1KiB", "becomes 1.0 KiB, was 2.0 MiB", "already exceeded, with 10 KiB")
	s.run(cli.ExitOK, "policy set /h history=2KiB", "already exceeded, with 10 KiB")
	s.run(cli.ExitOK, "mv /other /h", "/other: the budget for old versions becomes 2.0 KiB")
	s.omits("mv /h/other /h/renamed", "budget")
	s.omits("policy set /h history=none", "budget")
	s.omits("policy set /h stored=1MiB", "exceeded")
	s.run(cli.ExitOK, "policy set -q /h stored=1KiB", "the limit stored=1.0 KiB is already exceeded, with 10 KiB")
}

// TestTimeLikeBudget: a script that meant 30 days by history=30 erased all old versions. The value keeps its meaning.
func TestTimeLikeBudget(t *testing.T) {
	needs.Time(t)
	s := newCommandScript(t)
	s.run(cli.ExitOK, "mkdir /h /empty")
	s.putAndRemove(s.attr("/h").ID, "f", 10<<10)
	const warning = "history=30 looks like a time, but means a size of 30 B. For a time, set snapshot=30d"
	s.run(cli.ExitUsage, "policy set /h history=30 quota=1GiB", warning, "10 KiB of old versions", "--yes")
	if p := s.attr("/h").Policies; p.GetHistory() != nil || p.GetQuota().GetMaxBytes() != 0 {
		t.Errorf("the refused command has set %v", p)
	}
	s.run(cli.ExitOK, "policy set -q /empty history=30", warning)
	s.run(cli.ExitOK, "volume make /v history=30", warning)
	s.run(cli.ExitOK, "policy set /h history=6m", "means a size of 6.0 MB")
	s.run(cli.ExitOK, "policy set /h history=30 --yes", warning, "already exceeded")
	s.run(cli.ExitOK, "policy get /h", "of 30 B in old versions")
	s.run(cli.ExitOK, "policy set /h history=30", warning) // a script may repeat it
	s.omits("policy set /h history=20B", "looks like")
}

// TestRetentionNamesBudgets: a budget overrode the retention of a subdirectory without a word.
func TestRetentionNamesBudgets(t *testing.T) {
	needs.Time(t)
	s := newCommandScript(t)
	s.run(cli.ExitOK, "mkdir -p /h/d")
	s.omits("policy set /h/d snapshot=90d", "budget")
	s.run(cli.ExitOK, "policy set /h history=1GiB")
	for _, retention := range []string{"365d", "30d+5", "0+5", "inherit"} {
		s.run(cli.ExitOK, "policy set -q /h/d snapshot="+retention,
			"/h/d: the budget of 1.0 GiB for the old versions below /h can shorten this retention")
	}
	s.omits("policy set /h/d snapshot=until-deleted", "budget")
	s.omits("policy set /h/d snapshot=0", "budget")
	s.omits("volume make /h/v snapshot=90d", "budget")
	s.omits("policy set /h/v snapshot=365d", "budget")
	s.markErased("/h")
	s.omits("policy set /h history=none snapshot=90d", "budget")
}

// TestRestoreSetsNoBudget: the restore of a snapshot leaves budgets as they are, and says so.
func TestRestoreSetsNoBudget(t *testing.T) {
	needs.Time(t)
	s := newCommandScript(t)
	s.run(cli.ExitOK, "mkdir -p /t/changed /t/removed/below")
	s.run(cli.ExitOK, "policy set /t/changed history=1MiB")
	s.run(cli.ExitOK, "policy set /t/removed history=2MiB")
	s.run(cli.ExitOK, "snapshot make /t s")
	s.run(cli.ExitOK, "policy set /t/changed history=1GiB")
	const notCopied = "/t/removed: the policy history=none stays; the snapshot has history=2MiB"
	s.run(cli.ExitOK, "rm -r /t/removed")
	s.run(cli.ExitOK, "snapshot restore /t/removed/below s", notCopied)
	s.run(cli.ExitOK, "rm -r /t/removed")
	s.run(cli.ExitOK, "snapshot restore /t s", notCopied, "the policy history=1GiB stays; the snapshot has history=1MiB")
	s.run(cli.ExitOK, "policy get /t/changed", "of 1.0 GiB")
	s.omits("policy get /t/removed", "history")
}
