package users

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/scenario"
)

// rightsTree has a deleted file in directories of three modes. In "opened" it was deleted before others could enter.
const rightsTree = `mkdir -m 2700 private opened; mkdir -m 2770 group; mkdir -m 2755 public
	for d in *; do mkdir $d/sub; echo content >$d/hidden; rm $d/hidden; done
	(umask 77; echo content >group/own); rm group/own; chmod 2775 opened`

// TestKeylessRights: attributes and commands give nobody more than system calls do.
func TestKeylessRights(t *testing.T) {
	needs.Programs(t, "getfattr", "setfattr")
	l := newLogin(t)
	scenario.Run(t, l.Cluster, "volume", "make", "/volume")
	for _, path := range []string{"/home", "/volume/home", "/read-only"} {
		t.Run(path[1:], func(t *testing.T) {
			l, writable := l.Home(t, path), path != "/read-only"
			l.OK(scenario.Owner, rightsTree)
			if !writable {
				bound := l.Top + "/bound"
				scenario.Sh(t, "mkdir %[2]s; mount --bind -o ro %[1]s %[2]s", l.Dir, bound)
				t.Cleanup(func() { require.NoError(t, unix.Unmount(bound, unix.MNT_DETACH)) })
				l.Dir = bound
			}
			for _, r := range []rights{
				{who: scenario.Owner, dir: "private", reads: true, history: true, restores: true, sets: true},
				{
					who: scenario.Owner + scenario.ContainerRoot, dir: "opened", reads: true, history: true,
					restores: true, sets: true,
				},
				{who: scenario.Member, dir: "group", reads: true, history: true, restores: true},
				{who: scenario.Member + scenario.ContainerRoot, dir: "opened", reads: true},
				{who: scenario.Stranger, dir: "public", reads: true, history: true},
				{who: scenario.Stranger + scenario.ContainerRoot, dir: "group"},
			} {
				r.restores, r.sets = r.restores && writable, r.sets && writable
				r.check(l)
			}
			l.Refused(scenario.Member, "eggs undelete group/own", "permission denied")
			l.OK(scenario.Member, "eggs snapshots --who group/own", `2001 +- +- +group/own`)
			if out := l.OK(scenario.Stranger, "eggs status"); strings.Contains(out, "group/") {
				t.Errorf("a stranger sees the refusals of others: %s", out)
			}
		})
	}
	l.Home(t, "/volume").Refused(scenario.Owner, "eggs policy set . files=changeable", "set with a key")
	l.Refused(scenario.Owner, "setfattr -n eggsfs.files -v 99 home", "Invalid argument")
	l.Refused(scenario.Owner, "setfattr -n eggsfs.files -v changeable .snapshot/$(date -u +%FT%T.%NZ)/home",
		"Read-only")
	l.OK(scenario.Owner, "getfattr -d -m - home", "^$")
	outside := scenario.LoginOf(t, l.Cluster, scenario.Binaries())
	for _, name := range []string{"usage", "policy", "subdirs", "history"} {
		outside.Refused(scenario.Owner, "getfattr -n eggsfs."+name+" volume", "Permission denied")
	}
}

// rights is what a user may do with a directory of rightsTree.
type rights struct {
	who                            scenario.Person
	dir                            string
	reads, history, restores, sets bool
}

func (r rights) check(l scenario.Login) {
	const get, encodedName = "getfattr --only-values $d -n eggsfs.", "aGlkZGVu"
	var script, want strings.Builder
	for i, c := range []struct {
		command string
		allowed bool
	}{
		{"ls $d", r.reads},
		{get + "usage", r.reads},
		{get + "policy", r.reads},
		{get + "subdirs", r.reads},
		{"eggs du $d", r.reads},
		{"eggs df $d", r.reads},
		{"eggs policy get $d", r.reads},
		{get + "history | grep " + encodedName, r.history},
		{fmt.Sprint(get, "versions.", eggs.NameHash("hidden"), " | grep ", encodedName), r.history},
		{"eggs snapshots --who $d | grep hidden", r.history},
		{"eggs undelete --as copy $d/hidden; grep content $d/copy && rm $d/copy", r.restores},
		{"setfattr -n eggsfs.files -v write-once $d", r.sets},
		{"eggs policy set $d files=inherit", r.sets},
	} {
		fmt.Fprintf(&script, "if { %s; } &>/dev/null; then echo %d true; else echo %[2]d false; fi\n", c.command, i)
		fmt.Fprintln(&want, i, c.allowed)
	}
	if got := l.OK(r.who, "d="+r.dir+"\n"+script.String()); got != want.String() {
		l.T.Errorf("%+v:\n%s got %q\nwant %q", r, &script, got, &want)
	}
}
