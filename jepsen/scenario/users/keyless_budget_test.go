package users

import (
	"fmt"
	"strings"

	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/scenario"
	"eggsfs/wire"
)

// budgetWithoutKey: a user sees her budget and since when her history is complete, also in a removed directory and with
// a key for relative paths.
func budgetWithoutKey(l scenario.Login) {
	const budget = 1 << 30
	c, err := l.Cluster.Client(l.T.Context())
	require.NoError(l.T, err)
	defer c.Close()
	markErased := func(p string) {
		scenario.Run(l.T, l.Cluster, "policy", "set", p, "history=1GiB")
		dir, err := c.Walk(l.T.Context(), p)
		require.NoError(l.T, err)
		mark := &wire.MarkErased{Dir: uint64(dir.ID), Until: 1 << 62, MaxBytes: budget}
		_, err = c.Shard(l.T.Context(), dir.ID.Shard(), &wire.Verb{Verb: &wire.Verb_MarkErased{MarkErased: mark}})
		require.NoError(l.T, err)
	}
	const warning = "the history is complete only since 2"

	l.OK(scenario.Owner, "mkdir gone d; echo 1 >gone/f; echo 2 >d/f; rm gone/f d/f")
	markErased(l.Path + "/gone")
	l.OK(scenario.Owner, "rmdir gone; ! eggs undelete gone/other", warning)
	l.OK(scenario.Owner, "eggs undelete d/other 2>&1 | grep -c complete || true", "^0\n$")

	markErased(l.Path)
	shown := "of 1.0 GiB in old versions below " + l.Dir + "; complete since 2"
	for _, command := range []string{"df d", "policy get d", "snapshots d", "status"} {
		l.OK(scenario.Owner, "eggs "+command, shown)
		l.OK(scenario.Owner, "eggs -o json "+command, `"complete_since": "2`)
	}
	l.OK(scenario.Owner, "HOME=$PWD; cd /; eggs status", shown)
	l.Refused(scenario.Owner, "eggs policy set . history=none", "for administrators")
	l.Refused(scenario.Owner, "eggs undelete -q d/other", warning)
	l.WithKey().Refused(scenario.Owner, "eggs undelete d/other", warning)
}

// erasedWithoutKey: no way to get a directory back succeeds without its erased file, or makes an empty one of it.
func erasedWithoutKey(l scenario.Login) {
	for command, failure := range map[string]string{
		"cp -a .snapshot/$at/results .":     "big': Input/output error.*\n1",
		"eggs undelete -r results":          "big: .*erased.*\n6",
		"eggs undelete -r --at $at results": "big: .*erased.*\n6",
	} {
		l := l.Home(l.T, l.Path+"/"+fmt.Sprint(len(command)))
		command = "at=" + l.EraseBig() + "; " + command
		l.OK(scenario.Owner, "eggs snapshots --who results", `erased .* rm .* results/big`)
		l.OK(scenario.Owner, command+" || echo $?; ls results", "(?s)"+failure+"\nnote\n$")
	}

	// An erased version has not moved, so it leaves the one before it to the other readers.
	at := strings.TrimSpace(l.OK(scenario.Owner,
		"echo 1 >f; date -u +%FT%T.%NZ; for i in 2 3; do echo $i >new; mv new f; done"))
	l.Erase("f")
	l.OK(scenario.Member, "cat .snapshot/"+at+"/f", "^1\n$")
}
