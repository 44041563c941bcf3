package users

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"eggsfs/internal/testing/seed"
	"eggsfs/jepsen/scenario"
)

// Commands that describe the working directory.
const (
	listContents   = `find . -printf '%p %y %l\n' -type f -exec md5sum {} + | sort`
	listAttributes = `find . -printf '%p %m %g\n' -type f -printf '%p %T@\n' | sort`
)

// TestKeylessUndeleteRandom: whatever a user has done to a tree, undelete -r undoes its removal, and --at gives its earlier
// names and contents. A past time has the present attributes: see docs/adr/0058.
func TestKeylessUndeleteRandom(t *testing.T) {
	top := newLogin(t)
	for n := range seed.Runs(t, 1) {
		rng := rand.New(rand.NewPCG(n, 0))
		l := top.Home(t, fmt.Sprint("/home", n), "files=changeable", "quota=1GiB")
		want := func(list, state, what string) {
			if got := l.OK(scenario.Owner, list); got != state {
				t.Fatalf("seed %d: after %s the tree is\n%swant\n%s", n, what, got, state)
			}
		}
		var times, states []string
		for range 3 {
			script := "mkdir -p t/a/c t/b\n" + randomChanges(rng, 40)
			t.Log(script)
			// A write and a pause separate the removal from earlier ones.
			l.OK(scenario.Owner, script+"mkdir -p t/a; echo > t/a/last; rm t/a/last; echo > t/a/last; sleep 1.1")
			times = append(times, strings.TrimSpace(l.OK(scenario.Owner, "date -u +%FT%T.%3NZ")))
			states = append(states, l.OK(scenario.Owner, "cd t; "+listContents))
			attributes := l.OK(scenario.Owner, "cd t; "+listAttributes)
			undo := fmt.Sprintf("rm -r %s; eggs undelete -r t", []string{"t", "t/a", "t/*"}[rng.IntN(3)])
			t.Log(undo, "\n", l.OK(scenario.Owner, undo))
			want("cd t; "+listContents, states[len(states)-1], undo)
			want("cd t; "+listAttributes, attributes, undo)
		}
		for i, at := range times {
			restore := fmt.Sprintf("eggs undelete -r --at %s --as t%d t", at, i)
			l.OK(scenario.Owner, restore)
			want(fmt.Sprintf("cd t%d; %s", i, listContents), states[i], restore)
		}
	}
}

// randomChanges returns a script that changes the tree t. A command may fail, since its names may be missing or taken.
func randomChanges(rng *rand.Rand, steps int) string {
	oneOf := func(all ...string) string { return all[rng.IntN(len(all))] }
	dir := func() string { return oneOf("t/a", "t/b", "t/a/c", "t/b/c") }
	file := func() string { return oneOf("t", dir(), dir()) + oneOf("/f", "/g") }
	var script strings.Builder
	for i := range steps {
		command := oneOf("seq $n > $f", "seq $n > $f", "seq $n 50000 > $f", "seq $n >> $f", ": > $f", "sed -i 1d $f",
			"truncate -s ${n}K $f", "cp -p $f $g", "mv $f $g", "ln -f $f $g", "ln -sf $n $d/link", "chmod 640 $f",
			"touch -d @$n $f", "rm $f", "mkdir -p $d", oneOf("chmod 750 $d", "mv -T $d $e", "rm -r $d"))
		fmt.Fprintf(&script, "n=%d f=%s g=%s d=%s e=%s; %s || :\n", i+1, file(), file(), dir(), dir(), command)
	}
	return script.String()
}
