package jepsen

import (
	"fmt"
	"strings"

	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// budgetWithoutKey: a user sees her budget and since when her history is complete, also in a removed directory and with
// a key for relative paths.
func budgetWithoutKey(l login) {
	const budget = 1 << 30
	c, err := l.c.Client(l.t.Context())
	require.NoError(l.t, err)
	defer c.Close()
	markErased := func(p string) {
		run(l.t, l.c, "policy", "set", p, "history=1GiB")
		dir, err := c.Walk(l.t.Context(), p)
		require.NoError(l.t, err)
		mark := &wire.MarkErased{Dir: uint64(dir.ID), Until: 1 << 62, MaxBytes: budget}
		_, err = c.Shard(l.t.Context(), dir.ID.Shard(), &wire.Verb{Verb: &wire.Verb_MarkErased{MarkErased: mark}})
		require.NoError(l.t, err)
	}
	const warning = "the history is complete only since 2"

	l.ok(owner, "mkdir gone d; echo 1 >gone/f; echo 2 >d/f; rm gone/f d/f")
	markErased(l.path + "/gone")
	l.ok(owner, "rmdir gone; ! eggs undelete gone/other", warning)
	l.ok(owner, "eggs undelete d/other 2>&1 | grep -c complete || true", "^0\n$")

	markErased(l.path)
	shown := "of 1.0 GiB in old versions below " + l.dir + "; complete since 2"
	for _, command := range []string{"df d", "policy get d", "snapshots d", "status"} {
		l.ok(owner, "eggs "+command, shown)
		l.ok(owner, "eggs -o json "+command, `"complete_since": "2`)
	}
	l.ok(owner, "HOME=$PWD; cd /; eggs status", shown)
	l.refused(owner, "eggs policy set . history=none", "for administrators")
	l.refused(owner, "eggs undelete -q d/other", warning)
	l.withKey().refused(owner, "eggs undelete d/other", warning)
}

// eraseBig removes the directory results, of whose files big and note the first is then erased. It returns a time at
// which they existed.
func (l login) eraseBig() (at string) {
	at = l.ok(owner, `mkdir results; echo 1 >results/big; echo 2 >results/note; sleep 1.1
		date -u +%FT%T.%NZ; sleep .1; rm -r results`)
	l.erase("results/big")
	return strings.TrimSpace(at)
}

// erase erases the newest old version of a path, as a budget does.
func (l login) erase(p string) {
	c, err := l.c.Client(l.t.Context())
	require.NoError(l.t, err)
	defer c.Close()
	dir, name, err := c.NameOf(l.t.Context(), l.path+"/"+p)
	require.NoError(l.t, err)
	memcluster.Erase(l.t, c, dir, name)
}

// erasedWithoutKey: no way to get a directory back succeeds without its erased file, or makes an empty one of it.
func erasedWithoutKey(l login) {
	for command, failure := range map[string]string{
		"cp -a .snapshot/$at/results .":     "big': Input/output error.*\n1",
		"eggs undelete -r results":          "big: .*erased.*\n6",
		"eggs undelete -r --at $at results": "big: .*erased.*\n6",
	} {
		l := l.home(l.t, l.path+"/"+fmt.Sprint(len(command)))
		command = "at=" + l.eraseBig() + "; " + command
		l.ok(owner, "eggs snapshots --who results", `erased .* rm .* results/big`)
		l.ok(owner, command+" || echo $?; ls results", "(?s)"+failure+"\nnote\n$")
	}

	// An erased version has not moved, so it leaves the one before it to the other readers.
	at := strings.TrimSpace(l.ok(owner, "echo 1 >f; date -u +%FT%T.%NZ; for i in 2 3; do echo $i >new; mv new f; done"))
	l.erase("f")
	l.ok(member, "cat .snapshot/"+at+"/f", "^1\n$")
}
