package users

import (
	"regexp"
	"strings"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/scenario"
)

// TestLostFilesAreNamed: after a killed writer or an eviction, nothing told a user which file was not published. Now
// she runs the command that is printed, and has its content, although the path has had other versions since.
func TestLostFilesAreNamed(t *testing.T) {
	needs.Root(t)
	needs.Programs(t, "setpriv", "flock")
	c := scenario.Start(t, 1, "--reserve", "1MiB")
	l := scenario.LoginOf(t, c, scenario.Binaries(), "--write-behind").Home(t, "/home")
	commands := func(out string) []string { return regexp.MustCompile(`eggs undelete .*`).FindAllString(out, -1) }

	l.OK(scenario.Owner, `echo old >"it's a draft"; eggs sync .`, "^$")
	l.Refused(scenario.Owner, `bash -c 'exec >"$0"; echo half; kill -9 $$' "it's a draft"`)
	l.Await("eggs status | grep -F 'eggs undelete'")
	l.OK(scenario.Owner, `echo new >"it's a draft"; echo newer >"it's a draft"`)
	out := l.OK(scenario.Owner, "eggs sync .", l.Dir+"/it's a draft lost 1 time: its writer has ended")
	l.OK(scenario.Owner, strings.Join(commands(out), "\n")+"\ncat *draft.unfinished-*", "\nhalf\n$")
	l.OK(scenario.Owner, "eggs sync .", "^$")
	if out := l.OK(scenario.Member, "eggs sync .; eggs status"); strings.Contains(out, "draft") {
		t.Errorf("another user is told of her file:\n%s", out)
	}

	// Root has a key, with which commands take paths in the cluster.
	eggs := "eggs() { " + scenario.Binaries() + "/eggs " + strings.Join(l.Cluster.ClientFlags(), " ") + ` "$@"; }; `
	scenario.Sh(t, `%s cd %s; exec 3>lock; flock 3; exec 4>result; echo computed >&4
		eggs evict "$(eggs locks -o json /home | grep -m1 -oP '"client": "\K[^"]+')"`, eggs, l.Dir)
	wait.Until(t, "the status names the file", func() bool {
		out = scenario.Sh(t, "%s eggs status | grep /home/result || :", eggs) // root also sees other tests' mounts
		return len(commands(out)) > 0
	})
	got := scenario.Sh(t, "%s %s >/dev/null 2>&1; cat %s/result.unfinished-*", eggs, commands(out)[0], l.Dir)
	if strings.TrimSpace(got) != "computed" {
		t.Errorf("the restored file has %q", got)
	}
}
