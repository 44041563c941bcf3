//go:build upgrade

package jepsen

import (
	"os"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// disksDuringUpgrade has the release's timer retire a disk, which then returns. The upgraded cluster still announces
// that disk, and takes it as a new one once it is emptied. Another disk becomes absent, and the release's commands
// work while its erases are deferred.
func disksDuringUpgrade(t *testing.T, r release) {
	c := startOf(t, r.bin, 3, "--block-services", "3", "--reserve", "1 MiB", "--gc-interval", "2s")
	waitProtocol(t, c, r.protocol)
	o, src, last := library(t, c), t.TempDir(), c.Node(2)
	sh(t, `for i in $(seq 20); do head -c $((i * 100000)) /dev/urandom >%s/f$i; done`, src)
	run(t, c, "put", "-r", src, "/tree")
	unplug := func(event string) (path string, replug func()) {
		_, path = aDisk(t, o, last, fullestDisk(t, last))
		run(t, c, "cluster", "set", "retire-after=5s")
		require.NoError(t, os.Rename(path, last.Data+"/unplugged"))
		waitOutput(t, c, event, "events")
		run(t, c, "cluster", "set", "retire-after=1h")
		fullAgain(t, c, wait.Limit)
		waitEggs(t, c, "the disk has no blocks", func(out string) bool { return !strings.Contains(out, "still has") }, "status")
		return path, func() { require.NoError(t, os.Rename(last.Data+"/unplugged", path)) }
	}
	path, replug := unplug("is retired permanently")
	replug()
	for _, n := range c.Nodes() {
		require.NoError(t, n.Stop())
		n.Bin = binaries
		startNode(t, n)
	}
	waitProtocol(t, c, int(wire.MaxVersion))
	if out, _ := c.EggsOf(t.Context(), binaries, "status"); !strings.Contains(string(out), "was retired (silent since") {
		t.Errorf("the retired disk is not announced:\n%s", out)
	}
	sh(t, "find %s -mindepth 1 -delete", path)
	run(t, c, "disk", "add", last.Addr, path)
	waitHealthy(t, c)

	path, replug = unplug("is absent")
	run(t, c, "disk", "list")
	run(t, c, "backup", t.TempDir()+"/backup")
	run(t, c, "cluster", "set", "rebalance=off")
	replug()
	wait.Until(t, "the returned disk has erased its old blocks", func() bool { return len(blocksBelow(t, path)) == 0 })
	waitHealthy(t, c)
	sh(t, "diff -r %s %s/tree", src, mount(t, c))
	for _, bin := range []string{binaries, r.bin} {
		if out, err := c.EggsOf(t.Context(), bin, "fsck"); err != nil {
			t.Errorf("%s/eggs fsck: %v\n%s", bin, err, out)
		}
	}
}
