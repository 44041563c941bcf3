//go:build kubernetes

package kubetest

import "testing"

// Release 0.3, with its chart and its programs, is upgraded by a plain helm upgrade while a pod writes. The guide's
// steps for Argo CD then replace the StatefulSet's selector, and restart no node.
func testUpgradeFromRelease(t *testing.T) {
	n, system := newNamespace(t, "released"), namespace{t, release}
	importReleasedImage(t)
	uninstallRelease(t)
	n.run(system.kubectl("delete", "pvc", "--all")...)
	addLocalVolumes(n, 6)
	n.run("eggs", "key", "new", clusterKey+".new")
	n.run("mv", clusterKey+".new", clusterKey)
	n.run(system.kubectl("delete", "secrets", "--all")...)
	n.run(system.kubectl("create", "secret", "generic", "eggsfs-cluster-key", "--from-file=key="+clusterKey)...)
	values := "--values=" + configs + "/values.yaml"
	n.run("helm", "install", release, released+"/chart", "--namespace="+release, values,
		"--set=nodes.createCluster=true,image.tag="+releasedTag)
	awaitRelease(t)
	volume := n.claim(claim{name: "data"})
	n.start(pod{name: "a", claim: "data", script: writer})
	n.awaitProgress("a")
	listClaims := system.field("pvc", ".items[*].metadata.uid")
	claims := n.run(listClaims...)

	n.run(upgradeCommand("--dry-run=server")...) // with the defaults of the released chart
	n.run("helm", "upgrade", release, chart, "--namespace="+release, values)
	awaitRelease(t)
	n.expect(prints("/readyz?redundant",
		system.field("pod/"+nodePod(0), ".spec.containers[0].startupProbe.httpGet.path")...))
	n.claim(claim{name: "new"})
	n.start(pod{name: "new", claim: "new"})

	last, nodes := nodeProcess(t, nodePod(2)), "--selector=app.kubernetes.io/instance=eggsfs,"+component("node")
	n.run(system.kubectl("annotate", "pvc", nodes, "argocd.argoproj.io/sync-options=Prune=false,Delete=false")...)
	n.run(system.kubectl("label", "pods,pvc", nodes, "eggsfs/node-of=eggsfs")...)
	n.run(system.kubectl("label", "pvc", nodes, "app.kubernetes.io/instance-")...)
	n.run(system.kubectl("delete", "statefulset", "eggsfs-node", "--cascade=orphan")...)
	upgradeRelease(t)
	n.expect(prints(`{"eggsfs/node-of":"eggsfs"}`,
		system.field("statefulset/eggsfs-node", ".spec.selector.matchLabels")...))
	if nodeProcess(t, nodePod(2)) != last {
		t.Error("the new StatefulSet has restarted a node")
	}
	n.expect(prints(claims, listClaims...))
	n.awaitProgress("a")
	n.checkNoErrors("a")
	n.checkAcknowledged("a", volumeDir+volume)
}
