//go:build kubernetes

package kubetest

import "testing"

// Release 0.3, with its chart and its programs, is migrated as the guide describes, and keeps what a pod has written.
// The steps for Argo CD then replace the StatefulSet's selector, and restart no node.
func testMigration(t *testing.T) {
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
	awaitWorkloads(t)
	await(t, "a healthy cluster", succeeds(inNode(0, "eggs", "status", "--exit-code")...))
	volume := n.claim(claim{name: "data"})
	n.start(pod{name: "a", claim: "data", script: writer})
	n.awaitProgress("a")
	listClaims := system.field("pvc", ".items[*].metadata.uid")
	claims := n.run(listClaims...)

	nodes := "--selector=app.kubernetes.io/instance=eggsfs," + component("node")
	n.run(n.kubectl("delete", "pod", "a")...)
	awaitNoMounts(t)
	n.run(upgradeCommand("--dry-run=server")...) // with the defaults of the released chart
	upgrade := []string{"helm", "upgrade", release, chart, "--namespace=" + release, values}
	n.run(append(upgrade, "--set=nodes.updateStrategy=OnDelete",
		`--set-json=nodes.extraEnv=[{"name": "EGGS_MIGRATE", "value": "true"}]`)...)
	n.run(system.kubectl("delete", "pods", nodes)...)
	await(t, "available nodes", prints("3", system.field(nodeSet, ".status.availableReplicas")...))
	n.run(upgrade...)
	awaitRelease(t)
	n.expect(prints("/readyz?redundant",
		system.field("pod/"+nodePod(0), ".spec.containers[0].startupProbe.httpGet.path")...))
	n.claim(claim{name: "new"})
	n.start(pod{name: "new", claim: "new"}, pod{name: "b", claim: "data", script: writer})

	last := nodeProcess(t, nodePod(2))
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
	n.awaitProgress("b")
	for _, name := range []string{"a", "b"} {
		n.checkNoErrors(name)
		n.checkAcknowledged(name, volumeDir+volume)
	}
}
