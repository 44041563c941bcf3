//go:build upgrade

package upgrade

import (
	"strings"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/scenario"
	"eggsfs/wire"
)

// budgetDuringUpgrade: a cluster refuses a budget while it has a node of the release. Afterwards the programs of the
// release keep the budget and work below it. The upgrade changes neither the limit stored nor an old version.
func budgetDuringUpgrade(t *testing.T, r release) {
	needs.Programs(t, "setpriv")
	c := scenario.StartOf(t, r.bin, 3, "--reserve", "1MiB")
	waitProtocol(t, c, r.protocol)
	old := scenario.LoginOf(t, c, r.bin).Home(t, "/home", "files=changeable", "quota=100MiB", "stored=300MiB")
	old.OK(scenario.Owner, "echo earlier >deleted; rm deleted; echo 1 >replaced; echo 2 >new; mv new replaced")
	released := func(args ...string) string {
		out, err := c.EggsOf(t.Context(), r.bin, args...)
		require.NoError(t, err)
		return string(out)
	}
	versions := released("snapshots", "/home")

	for _, n := range c.Nodes() {
		for _, command := range []string{"policy set /home history=200MiB", "volume make /v history=200MiB"} {
			_, err := c.EggsOf(t.Context(), scenario.Binaries(), strings.Fields(command)...)
			if err == nil || !strings.Contains(err.Error(), "the policy history needs 29: upgrade all nodes first") {
				t.Fatalf("%s with a released node: %v", command, err)
			}
		}
		upgradeNode(t, c, n)
	}
	waitProtocol(t, c, int(wire.MaxVersion))
	wait.NoError(t, "all nodes have learnt the protocol", func() error {
		_, err := c.EggsOf(t.Context(), scenario.Binaries(), "policy", "set", "/home", "history=200MiB")
		return err
	})
	released("policy", "set", "/home", "snapshot=1d", "quota=150MiB")
	scenario.Run(t, c, "gc")
	if got := released("snapshots", "/home"); got != versions {
		t.Errorf("the old versions are\n%s\nand were\n%s", got, versions)
	}

	const budget = "of 200 MiB in old versions below .*/home; nothing was erased early"
	now := scenario.LoginOf(t, c, scenario.Binaries()).Home(t, "/home")
	now.OK(scenario.Owner, "eggs policy get .", "of 150 MiB used, .* of 300 MiB stored", budget)
	old.OK(scenario.Owner, "eggs df; eggs undelete deleted; echo later >>deleted; cat deleted", "\nearlier\nlater\n$")
	scenario.Sh(t, "install %s/eggs %s/eggs", r.bin, now.Top)
	now.OK(scenario.Owner, "eggs df; eggs policy get .; eggs undelete --as before replaced; cat before", "\n1\n$")
}

// erasedAfterUpgrade: the programs of the release work beside an erased version, and none shows it as a file. The new
// command names it also through a mount of the release.
func erasedAfterUpgrade(t *testing.T, r release) {
	needs.Programs(t, "setpriv")
	c := scenario.StartOf(t, r.bin, 1, "--reserve", "1MiB")
	old := scenario.LoginOf(t, c, r.bin).Home(t, "/home", "files=changeable")
	upgradeNode(t, c, c.Node(0))
	waitProtocol(t, c, int(wire.MaxVersion))
	at := old.EraseBig()
	released := r.bin + "/eggs " + strings.Join(c.ClientFlags(), " ")
	scenario.Sh(t, "%s snapshots /home/results | grep '^elsewhere .*big$'", released)
	scenario.Sh(t, `test "$(%s ls --at %s /home/results)" = note`, released, at)
	scenario.Sh(t, "%[1]s gc && %[1]s fsck", released)
	old.OK(scenario.Owner, "ls .snapshot/"+at+"/results", "^note\n$")
	old.OK(scenario.Owner, "eggs undelete -n -r results || echo $?", "(?s)results/big: .*\n6\n$")

	now := scenario.LoginOf(t, c, scenario.Binaries()).Home(t, "/home")
	scenario.Sh(t, "install %s/eggs %s/eggs", r.bin, now.Top)
	now.OK(scenario.Owner, "eggs undelete -r results || echo $?; ls results", "(?s)results/big: .*\n6\nnote\n$")
}
