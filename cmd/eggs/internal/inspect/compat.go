// Package inspect looks up and words what several families of commands report: quotas, budgets, retained space,
// losses, events, clients, and what older nodes lack.
package inspect

// This file has what the commands do with nodes and clusters of older protocols.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// Rebalances reports whether a cluster is new enough to rebalance its disks.
func Rebalances(f *wire.Facts) bool { return f.Protocol >= wire.LargeClusterVersion }

// CheckRebalanceSetting fails if put has a setting for rebalancing, and the cluster would ignore it.
func CheckRebalanceSetting(f *wire.Facts, put *wire.PutCluster) error {
	if put.Rebalance == wire.PutCluster_UNSET || Rebalances(f) {
		return nil
	}
	return eggs.E("", eggs.Version, fmt.Sprintf("the cluster speaks protocol %d, and rebalances disks "+
		"from %d on: upgrade all nodes first", f.Protocol, wire.LargeClusterVersion))
}

// CheckAddsDisks fails for a node that takes new disks only when it starts.
func CheckAddsDisks(node *wire.NodeFact) error {
	if node.Protocol >= wire.AddDiskVersion {
		return nil
	}
	return cli.Plain(fmt.Sprintf("node %s is too old to add a disk while it runs: upgrade it, or restart it "+
		"with the disk in its settings", eggs.NodeID(node.Id)), eggs.Unsupported)
}

// PrintUncountedFiles stands in for the counts of unsafe files, which an old cluster does not have.
func PrintUncountedFiles(out io.Writer, st *client.ClusterStatus) {
	if st.NewestFacts().Protocol != 0 { // otherwise no node has the facts, and a problem says why
		fmt.Fprintf(out, "files: not counted until all nodes are upgraded to protocol %d\n", wire.SafetyVersion)
	}
}

// CheckHasVolumes fails with Kind Version if the cluster is too old for volumes. It ignores other errors.
func CheckHasVolumes(ctx context.Context, c *client.Client) error {
	if err := c.CheckVolumes(ctx); errors.Is(err, eggs.Version) {
		return err
	}
	return nil
}

// WarnOfOldMounts lists the connected mounts that know no volumes, and so enter them as if with --cross-volumes.
func WarnOfOldMounts(ctx context.Context, c *client.Client) {
	all, unanswered, err := c.ConnectedClients(ctx)
	fmt.Fprint(display.Stderr, oldMountsWarning(all))
	if err != nil || len(unanswered) > 0 {
		fmt.Fprintln(display.Stderr, "warning: not all nodes have listed their clients: check with 'eggs clients' "+
			"that no mount is older than volumes")
	}
}

// oldMountsWarning returns lines about the clients that are or may be such mounts, or "".
func oldMountsWarning(all []client.ConnectedClient) string {
	list := ""
	for _, x := range all {
		switch {
		case x.Protocol >= wire.VolumesVersion:
		case x.MountPoint != "":
			list += fmt.Sprintf("  %s on %s (pid %d)\n", cli.Quoted(x.MountPoint),
				cli.Quoted(cmp.Or(x.Host, x.Address)), x.PID)
		case x.Program == "":
			list += fmt.Sprintf("  a client at %s that does not say whether it is a mount\n", x.Address)
		}
	}
	if list == "" {
		return ""
	}
	return "warning: these mounts are older than volumes. If one of them enters this volume, the key's holder can " +
		"make it confuse files with those of other volumes. Upgrade them:\n" + list
}

// WhyNoClients says why a node did not list its clients. An old one does not know the request.
func WhyNoClients(err error) string {
	if errors.Is(err, eggs.Unsupported) {
		return "it is older than protocol 7"
	}
	return cli.UserMessage(err)
}

// ExplainLocalLocks explains the error of a cluster that keeps no registrations. Other errors are returned as they are.
func ExplainLocalLocks(err error) error {
	if errors.Is(err, eggs.Unsupported) {
		return fmt.Errorf("locks are local to each mount until all nodes speak protocol %d: %w",
			wire.RegistrationVersion, err)
	}
	return err
}
