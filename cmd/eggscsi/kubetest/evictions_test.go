//go:build kubernetes

package kubetest

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
)

// evict asks the API server to evict a node's pod, as a drain does.
func evict(index int) error {
	body := fmt.Sprintf(`{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": %q}}`, nodePod(index))
	path := fmt.Sprintf("/api/v1/namespaces/%s/pods/%s/eviction", release, nodePod(index))
	_, err := try(body, "kubectl", "create", "--raw="+path, "--filename=-")
	return err
}

func checkNotEvicted(t *testing.T, index int) {
	t.Helper()
	if err := evict(index); err == nil || !strings.Contains(err.Error(), "disruption budget") {
		t.Fatalf("the budget has not refused the eviction of %s: %v", nodePod(index), err)
	}
}

// answers is the condition that a node's pod responds to a request for /readyz with a text, whatever the status code.
func answers(t *testing.T, index int, text string) func() error {
	return func() error {
		address, err := try("", namespace{t, release}.field("pod/"+nodePod(index), ".status.podIP")...)
		if err != nil || address == "" {
			return fmt.Errorf("%s has no address: %v", nodePod(index), err)
		}
		return prints(text, "curl", "-sS", "-m10", "http://"+address+":5000/readyz")()
	}
}

var removeLost = regexp.MustCompile(`eggs node remove --lost [0-9a-f]+`)

// Each node's pod in turn is evicted as soon as the budget allows, and returns with empty volumes, as in the upgrade of
// a node pool with local disks. The sequence stops until someone follows the advice of the status. No file is lost.
func testReplacedHosts(t *testing.T) {
	n, system := newNamespace(t, "replaced"), namespace{t, release}
	volume := n.claim(claim{name: "data"})
	n.start(pod{name: "a", claim: "data", script: writer})
	sum := n.run(n.sh("a", "head -c 10000000 /dev/urandom | tee /data/large | sha256sum")...)
	addLocalVolumes(n, 6)
	for i := range 3 {
		name, next, start := nodePod(i), (i+1)%3, time.Now()
		old := n.run(system.field("pvc/data-"+name, ".metadata.uid")...)
		n.run(system.kubectl("delete", "pvc", "data-"+name, "disk-d1-"+name, "--wait=false")...) // they end with the pod
		await(t, "the eviction of "+name, func() error { return evict(i) })
		t.Logf("%s was evicted after %v", name, time.Since(start).Round(time.Second))

		var remedy string
		await(t, "the advice of the new pod", func() error {
			checkNotEvicted(t, next)
			if uid, err := try("", system.field("pvc/data-"+name, ".metadata.uid")...); err != nil || uid == old {
				return fmt.Errorf("the claim is not replaced yet: %v", err)
			}
			log, err := try("", system.kubectl("logs", name)...)
			_, reason, _ := strings.Cut(log, "the probe of redundancy fails")
			if remedy = removeLost.FindString(reason); remedy == "" {
				return fmt.Errorf("the log has none: %v\n%s", err, log)
			}
			return nil
		})
		await(t, "the new node", answers(t, i, "ready"))
		n.awaitProgress("a")
		checkNotEvicted(t, next)
		n.expect(fails(unreadyRefusal, upgradeCommand("--set=nodes.podAnnotations.changed=yes")...))
		n.expect(fails(unreadyRefusal, system.kubectl("rollout", "restart", nodeSet)...))
		await(t, "the advice of the status", succeeds("sh", "-c", "eggs status | grep '"+remedy+"'"))
		await(t, "the removal of the old node", succeeds(inNode(i, strings.Fields(remedy)...)...))
	}
	awaitRelease(t)
	n.awaitProgress("a")
	n.checkNoErrors("a")
	n.checkAcknowledged("a", volumeDir+volume)
	n.expect(prints(sum, "sh", "-c", "eggs cat "+volumeDir+volume+"/large | sha256sum"))
}

// Two of three nodes start from cold, with new addresses. No pod becomes ready, and yet new claims and mounts work.
func testDegradedStart(t *testing.T) {
	n, system := newNamespace(t, "degraded"), namespace{t, release}
	stopNodes(t)
	n.run(upgradeCommand("--set=nodes.standby=false")...)
	n.run(system.kubectl("delete", "pod", nodePod(0), nodePod(1))...)
	volume := n.claim(claim{name: "data"})
	n.start(pod{name: "a", claim: "data", script: writer})
	n.awaitProgress("a")
	checkNotEvicted(t, 0)
	n.run(system.kubectl("delete", "pod", nodePod(2))...)
	awaitRelease(t)
	n.checkNoErrors("a")
	n.checkAcknowledged("a", volumeDir+volume)
}
