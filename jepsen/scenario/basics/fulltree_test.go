//go:build e2e

package basics

import (
	"fmt"
	"testing"
	"time"

	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/scenario"
)

// TestFullTrees is TestTreeSurvivesNodes with large trees. In the end everything is removed, and nothing may be left. It
// takes minutes: `make long SUITE=e2e`.
func TestFullTrees(t *testing.T) {
	trees := map[string]string{"doc": "/usr/share/doc", "python3": "/usr/lib/python3"}
	late := map[string]string{} // written while a node was dead
	c := scenario.Start(t, 3)
	one := scenario.Mount(t, c)
	begin := time.Now()
	step := func(format string, a ...any) {
		t.Helper()
		t.Logf("%6.1f s  %s", time.Since(begin).Seconds(), fmt.Sprintf(format, a...))
	}
	compare := func(what string, trees map[string]string) {
		t.Helper()
		two, err := c.Mount() // a new one: it has nothing cached
		require.NoError(t, err)
		defer two.Close()
		for name, src := range trees {
			same(t, src, two.Dir+"/"+name)
		}
		step("compared %s", what)
	}
	scenario.Sh(t, "cp -a /usr/share/doc /usr/lib/python3 %s/", one)
	step("copied %s files", scenario.Sh(t, "find %s -type f | wc -l", one))
	compare("through a second mount", trees)
	for i, n := range c.Nodes() {
		n.Kill()
		step("killed node %d", i+1)
		compare("with one node dead", trees)
		name := fmt.Sprintf("python3-%d", i)
		scenario.Sh(t, "cp -a /usr/lib/python3 %s/%s", one, name)
		// Its blocks are on two nodes only: it cannot be read while one of them is dead.
		late[name] = "/usr/lib/python3"
		step("copied a tree with one node dead")
		compare("that tree", map[string]string{name: late[name]})
		scenario.StartNode(t, n)
		compare("after its return", trees)
	}
	for _, n := range c.Nodes() {
		n.Kill()
	}
	require.NoError(t, c.Start(t.Context()))
	step("killed and started all three")
	compare("after all were killed at once", trees)
	compare("what was written with a node dead", late)
	scenario.Run(t, c, "check")
	scenario.NothingIsLeft(t, c, one)
	step("removed and collected everything: nothing is left")
}
