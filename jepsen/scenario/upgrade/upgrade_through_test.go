//go:build upgrade

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/scenario"
	"eggsfs/wire"
)

// upgradeThrough takes a cluster of r through the next release to this checkout, without a stop. New nodes and clients
// are refused until the first upgrade is complete. Then ok-to-stop refuses for as long as a mount of r is left.
func upgradeThrough(t *testing.T, r, next release) {
	c := scenario.StartOf(t, r.bin, 3, "--block-services", "3", "--reserve", "1 MiB")
	waitProtocol(t, c, r.protocol)
	old, err := c.Mount()
	require.NoError(t, err)
	scenario.Sh(t, filesOfAllSorts, old.Dir+"/tree")
	want := manifest(t, old.Dir+"/tree")

	c.SetBin(next.bin)
	holder := c.Node(2)
	holder.Env = []string{hold}
	for _, n := range c.Nodes() {
		scenario.WaitHealthy(t, c)
		require.NoError(t, n.Stop())
		scenario.StartNode(t, n)
	}
	scenario.WaitHealthy(t, c)
	unfinished := "the cluster is still at " + wire.ReleaseOf(uint32(r.protocol))
	refusedClients(t, c, scenario.Binaries(), unfinished)
	stranger, err := c.Add()
	require.NoError(t, err)
	require.NoError(t, runNewNode(t, stranger).Expect(1, unfinished))
	stranger.SetRemoved()
	require.NoError(t, holder.Stop())
	refusedMigration(t, holder, 1, "has not finished its upgrade", migrate)
	holder.Env = nil
	scenario.StartNode(t, holder)
	waitProtocol(t, c, next.protocol)
	scenario.WaitHealthy(t, c)

	wait.NoError(t, "ok-to-stop names the old mount", func() error { // it may be reconnecting
		ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
		defer cancel()
		out, err := c.EggsOf(ctx, scenario.Binaries(), "node", "ok-to-stop", c.Node(0).Addr)
		exit, failed := errors.AsType[*exec.ExitError](err)
		if failed && exit.ExitCode() == 1 && strings.Contains(string(out), old.Dir) &&
			strings.Contains(string(out), wire.ReleaseOf(uint32(r.protocol))) {
			t.Logf("%s", out)
			return nil
		}
		time.Sleep(scenario.PollPause)
		return errors.Join(err, fmt.Errorf("it prints\n%s", out))
	})
	old.Close()
	mount := scenario.Mount(t, c)
	for _, n := range c.Nodes() {
		if !n.Removed() {
			upgradeNode(t, c, n)
		}
	}
	c.SetBin(scenario.Binaries())
	waitProtocol(t, c, int(wire.MaxVersion))
	for _, mount := range []string{mount, scenario.Mount(t, c)} {
		if got := manifest(t, mount+"/tree"); got != want {
			t.Errorf("%s/tree has\n%s\nand had\n%s", mount, got, want)
		}
	}
	expectClean(t, c)
}
