//go:build kubernetes

package kubetest

import "testing"

// restartNodes replaces all pods of the nodes at once, with a value of nodes.standby.
func restartNodes(t *testing.T, standby string) {
	t.Helper()
	run(t, upgradeCommand("--set=nodes.standby="+standby)...)
	run(t, "kubectl", "--namespace="+release, "delete", "pods", "--selector="+component("node"))
}

func stopNodes(t *testing.T) {
	t.Helper()
	restartNodes(t, "true")
	for i := range 3 {
		await(t, "a pod on standby", answers(t, i, "not ready: the node is stopped, because of --standby"))
	}
}

// The guide's restore brings back the files of the backup. The driver follows without help, also on a host where a pod
// has kept its mount.
func testRestore(t *testing.T) {
	const backup = "/data/saved.backup"
	n, system := newNamespace(t, "restore"), namespace{t, release}
	n.claim(claim{name: "data"})
	n.start(pod{name: "forgotten", claim: "data", mount: "mountPropagation: HostToContainer"})
	sum := n.run(n.sh("forgotten", "head -c 10000000 /dev/urandom | tee /data/large | sha256sum")...)
	n.run(inNode(0, "eggs", "backup", backup)...)
	n.run(n.sh("forgotten", "echo text >/data/later")...)
	setAside := []string{"eggsnode", "--set-aside", "old-" + uniqueSuffix()}
	n.expect(fails("uses this data directory", inNode(0, setAside...)...))

	stopNodes(t)
	for i := range 3 {
		n.run(inNode(i, setAside...)...)
	}
	n.run(inNode(0, "eggsnode", "--restore", backup, "--key-from", "/etc/eggsfs/secret/key")...)
	restartNodes(t, "false")
	n.run(system.kubectl("rollout", "restart", "deployment/eggsfs-gateway")...)
	await(t, "all disks", prints("3", "sh", "-c", "eggs disk list | grep -c /disks/d1"))
	n.run(inNode(0, "eggs", "cluster", "set", "retire-after=1h")...)
	awaitRelease(t)

	n.claim(claim{name: "new"})
	n.start(pod{name: "reader", claim: "data"}, pod{name: "new", claim: "new"})
	const read = "ls /data; sha256sum </data/large"
	n.expect(prints("large\n"+sum, n.sh("reader", read)...))
	await(t, "the repair of the old pod's mount", prints("large\n"+sum, n.sh("forgotten", read)...))
	n.run(n.sh("new", "echo text >/data/file")...)
	testGateway(t)
}
