package main

// This file has what the commands do with nodes and clusters of older protocols.

import (
	"errors"
	"fmt"
	"io"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// rebalances reports whether a cluster is new enough to rebalance its disks.
func rebalances(f *wire.Facts) bool { return f.Protocol >= wire.LargeClusterVersion }

// checkRebalanceSetting fails if put has a setting for rebalancing, and the cluster would ignore it.
func checkRebalanceSetting(f *wire.Facts, put *wire.PutCluster) error {
	if put.Rebalance == wire.PutCluster_UNSET || rebalances(f) {
		return nil
	}
	return eggs.E("", eggs.Version, fmt.Sprintf("the cluster speaks protocol %d, and rebalances disks "+
		"from %d on: upgrade all nodes first", f.Protocol, wire.LargeClusterVersion))
}

// checkAddsDisks fails for a node that takes new disks only when it starts.
func checkAddsDisks(node *wire.NodeFact) error {
	if node.Protocol >= wire.AddDiskVersion {
		return nil
	}
	return plainError{fmt.Sprintf("node %s is too old to add a disk while it runs: upgrade it, or restart it "+
		"with the disk in its settings", eggs.NodeID(node.Id)), eggs.Unsupported}
}

// printUncountedFiles stands in for the counts of unsafe files, which an old cluster does not have.
func printUncountedFiles(out io.Writer, st *client.ClusterStatus) {
	if st.NewestFacts().Protocol != 0 { // otherwise no node has the facts, and a problem says why
		fmt.Fprintf(out, "files: not counted until all nodes are upgraded to protocol %d\n", wire.SafetyVersion)
	}
}

// whyNoClients says why a node did not list its clients. An old one does not know the request.
func whyNoClients(err error) string {
	if errors.Is(err, eggs.Unsupported) {
		return "it is older than protocol 7"
	}
	return userMessage(err)
}

// explainLocalLocks explains the error of a cluster that keeps no registrations. Other errors are returned as they are.
func explainLocalLocks(err error) error {
	if errors.Is(err, eggs.Unsupported) {
		return fmt.Errorf("locks are local to each mount until all nodes speak protocol %d: %w",
			wire.RegistrationVersion, err)
	}
	return err
}
