//go:build upgrade

package upgrade

import (
	"os"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
)

// rollBackWithHold: with EGGS_HOLD_PROTOCOL, a cluster is upgraded, used, and rolled back with all its files. The
// release runs with the variable, too.
func rollBackWithHold(t *testing.T, r release) {
	c := scenario.StartBelow(t, os.TempDir(), cluster.Config{
		Bin: r.bin, Nodes: 3, Args: []string{"--reserve", "1 MiB"}, Env: []string{"EGGS_HOLD_PROTOCOL=true"},
	})
	waitProtocol(t, c, r.protocol)
	now, err := c.MountOf(scenario.Binaries())
	require.NoError(t, err)
	trees := map[string]string{}
	write := func(mount, name string) {
		scenario.Sh(t, filesOfAllSorts, mount+"/"+name)
		trees[name] = manifest(t, mount+"/"+name)
	}
	old := scenario.Mount(t, c)
	write(old, "before")
	for _, n := range c.Nodes() {
		upgradeNode(t, c, n)
	}
	write(now.Dir, "on trial")
	scenario.Sh(t, commands, scenario.Binaries(), strings.Join(c.Addrs(), ","), c.Key(), t.TempDir())
	scenario.WaitOutput(t, c, "the upgrade can be rolled back", "status")
	for _, n := range c.Nodes() {
		stopNode(t, c, n)
		n.Bin = r.bin
		scenario.StartNode(t, n)
		scenario.WaitHealthy(t, c)
	}
	write(old, "after")
	fresh := scenario.Mount(t, c)
	for name, want := range trees {
		if got := manifest(t, fresh+"/"+name); got != want {
			t.Errorf("%q has\n%s\nand had\n%s", name, got, want)
		}
	}
	scenario.Run(t, c, "fsck")
}
