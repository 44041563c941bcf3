//go:build upgrade

package upgrade

import (
	"os"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/scenario"
	"eggsfs/wire"
)

// disksDuringUpgrade has the release's timer retire a disk, which then returns. The upgraded cluster still announces
// that disk, and takes it as a new one once it is emptied. Another disk becomes absent, and the release's commands
// work while its erases are deferred.
func disksDuringUpgrade(t *testing.T, r release) {
	c := scenario.StartOf(t, r.bin, 3, "--block-services", "3", "--reserve", "1 MiB", "--gc-interval", "2s")
	waitProtocol(t, c, r.protocol)
	o, src, last := scenario.Library(t, c), t.TempDir(), c.Node(2)
	scenario.Sh(t, `for i in $(seq 20); do head -c $((i * 100000)) /dev/urandom >%s/f$i; done`, src)
	scenario.Run(t, c, "put", "-r", src, "/tree")
	unplug := func(event string) (path string, replug func()) {
		_, path = scenario.ADisk(t, o, last, scenario.FullestDisk(t, last))
		scenario.Run(t, c, "cluster", "set", "retire-after=5s")
		require.NoError(t, os.Rename(path, last.Data+"/unplugged"))
		scenario.WaitOutput(t, c, event, "events")
		scenario.Run(t, c, "cluster", "set", "retire-after=1h")
		scenario.FullAgain(t, c, wait.Limit)
		scenario.WaitEggs(t, c, "the disk has no blocks",
			func(out string) bool { return !strings.Contains(out, "still has") }, "status")
		return path, func() { require.NoError(t, os.Rename(last.Data+"/unplugged", path)) }
	}
	path, replug := unplug("is retired permanently")
	replug()
	for _, n := range c.Nodes() {
		stopNode(t, c, n)
		n.Bin = scenario.Binaries()
		scenario.StartNode(t, n)
	}
	waitProtocol(t, c, int(wire.MaxVersion))
	status, _ := c.EggsOf(t.Context(), scenario.Binaries(), "status")
	if !strings.Contains(string(status), "was retired (silent since") {
		t.Errorf("the retired disk is not announced:\n%s", status)
	}
	scenario.Sh(t, "find %s -mindepth 1 -delete", path)
	scenario.Run(t, c, "disk", "add", last.Addr, path)
	scenario.WaitHealthy(t, c)

	path, replug = unplug("is absent")
	scenario.Run(t, c, "disk", "list")
	scenario.Run(t, c, "backup", t.TempDir()+"/backup")
	scenario.Run(t, c, "cluster", "set", "rebalance=off")
	replug()
	wait.Until(t, "the returned disk has erased its old blocks",
		func() bool { return len(scenario.BlocksBelow(t, path)) == 0 })
	scenario.WaitHealthy(t, c)
	scenario.Sh(t, "diff -r %s %s/tree", src, scenario.Mount(t, c))
	for _, bin := range []string{scenario.Binaries(), r.bin} {
		if out, err := c.EggsOf(t.Context(), bin, "fsck"); err != nil {
			t.Errorf("%s/eggs fsck: %v\n%s", bin, err, out)
		}
	}
}
