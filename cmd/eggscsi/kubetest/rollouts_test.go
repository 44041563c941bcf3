//go:build kubernetes

package kubetest

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
)

const nodeSet = "statefulset/eggsfs-node"

// checkRollout fails unless two nodes are running. It also does what Kubernetes 1.37 does in a rolling update: it
// deletes each outdated pod that is unready.
func checkRollout(system namespace) error {
	const format = `--output=jsonpath={range .items[*]}{.metadata.name},{.spec.updateStrategy.type},` +
		`{.status.updateRevision}{.metadata.labels.controller-revision-hash},{.metadata.deletionTimestamp},` +
		`{.status.containerStatuses[0].state.running.startedAt},{.status.containerStatuses[0].ready} {end}`
	out, err := try("", system.kubectl("get", "statefulsets,pods", "--selector="+component("node"), format)...)
	if err != nil {
		return err
	}
	lines, running := strings.Fields(out), 0
	set := strings.Split(lines[0], ",")
	for _, line := range lines[1:] {
		fields := strings.Split(line, ",")
		name, outdated, runs, ready := fields[0], fields[2] != set[2], fields[3] == "" && fields[4] != "", fields[5] == "true"
		if runs && set[1] == "RollingUpdate" && outdated && !ready {
			_, err = try("", system.kubectl("delete", "pod", name, "--wait=false")...)
		} else if runs {
			running++
		}
	}
	if running < 2 {
		return fmt.Errorf("%d nodes are running: %s", running, out)
	}
	return err
}

// Restarts, upgrades and rollbacks stop one node at a time, and a writer gets no error.
func testRollouts(t *testing.T) {
	n, system := newNamespace(t, "rollouts"), namespace{t, release}
	volume := n.claim(claim{name: "data"})
	n.start(pod{name: "a", claim: "data", script: writer})
	roll := func(change func()) {
		t.Helper()
		before := nodeProcess(t, nodePod(0))
		ctx, stop := context.WithCancel(t.Context())
		var watcher sync.WaitGroup
		defer watcher.Wait()
		defer stop()
		watcher.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(pollInterval) {
				if err := checkRollout(system); err != nil {
					t.Error(err)
					return
				}
			}
		})
		change()
		awaitRelease(t)
		if n.awaitProgress("a"); nodeProcess(t, nodePod(0)) == before {
			t.Error("the node was not restarted")
		}
	}
	roll(func() { upgradeRelease(t, "--set=nodes.podLabels.update=rolling") })
	roll(func() { n.run("helm", "rollback", release, "--namespace="+release) })
	roll(func() {
		n.run(upgradeCommand("--set=nodes.podLabels.update=manual,nodes.updateStrategy=OnDelete")...)
		for i := range 3 {
			n.run(system.kubectl("delete", "pod", nodePod(i))...)
			await(t, "the new pod", prints("true", system.field("pod/"+nodePod(i), ".status.containerStatuses[0].ready")...))
		}
		upgradeRelease(t, "--set=nodes.updateStrategy=RollingUpdate")
	})
	roll(func() { n.run(system.kubectl("rollout", "restart", nodeSet)...) })
	n.checkNoErrors("a")
	n.checkAcknowledged("a", volumeDir+volume)
}
