//go:build kubernetes

package kubetest

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// readExamples returns the manifests of the users' guide by file name, adapted to the sandbox.
func readExamples(n namespace) map[string]string {
	page := strings.NewReplacer(
		"image: busybox", "image: "+shellImage, "namespace: default", "namespace: "+n.name,
	).Replace(string(readFile(n.T, repository+"/docs/guide/kubernetes-volumes.md")))
	examples := map[string]string{}
	for _, m := range regexp.MustCompile("(?s)```yaml\n# (\\S+)\n(.*?)```").FindAllStringSubmatch(page, -1) {
		if !strings.HasPrefix(m[1], "values") { // package charttest checks those
			examples[m[1]] = m[2]
		}
	}
	return examples
}

// All manifests of the users' guide do what it says, in its order.
func testGuide(t *testing.T) {
	n := newNamespace(t, "guide")
	examples := readExamples(n)
	apply := func(name string) {
		t.Helper()
		n.apply("%s", examples[name])
		delete(examples, name)
	}
	apply("claim.yaml")
	apply("writer.yaml")
	n.awaitField("pod/writer", ".status.phase", "Succeeded")
	apply("reader.yaml")
	n.awaitField("pod/reader", ".status.phase", "Succeeded")
	n.expect(prints("1000 /data/train/samples", n.kubectl("logs", "reader")...))

	key := t.TempDir() + "/key"
	n.run("eggs", "mkdir", "-p", "/datasets/images")
	n.run("eggs", "put", "/etc/group", "/datasets/images/first")
	n.run("eggs", "key", "make", "--role", "reader", "datasets", "-o", key)
	n.run("kubectl", "-n", release, "create", "secret", "generic", "datasets-key", "--from-file=key="+key)
	n.run("eggs", "snapshot", "make", "/datasets/images", "v1")
	apply("static.yaml")
	n.run("kubectl", "label", "pv", "images-v1", scenarioLabel)

	n.run(n.kubectl("patch", "pvc", "data", "-p", `{"spec": {"resources": {"requests": {"storage": "20Gi"}}}}`)...)
	n.awaitField("pvc/data", ".status.capacity.storage", "20Gi")
	apply("snapshot.yaml")
	apply("copies.yaml")
	apply("server.yaml")
	n.start(pod{name: "images", claim: "images"}, pod{name: "restored", claim: "restored"},
		pod{name: "cloned", claim: "cloned"})
	n.expect(prints("first", n.sh("images", "ls /data")...))
	for _, pod := range []string{"restored", "cloned"} {
		n.expect(prints("1000", n.sh(pod, "wc -l </data/train/samples")...))
	}

	served := prints("1000", n.sh("server", "wget -qO- 127.0.0.1:8080/train/samples | wc -l")...)
	n.awaitField("pod/server", ".status.phase", "Running")
	await(t, "the server", served)
	kill(t, mountDaemon(t, n.run(n.field("pvc/data", ".spec.volumeName")...)))
	n.awaitField("pod/server", ".status.containerStatuses[0].restartCount", "1")
	await(t, "the restarted server", served)
	for name := range examples {
		t.Errorf("the example %s is not tested", name)
	}
}

// A second release has the chart's default network, which fits only one node on the host. A client outside Kubernetes
// reaches it at the host's address, and the status page only on loopback.
func testHostNetwork(t *testing.T) {
	n, key := newNamespace(t, "second"), t.TempDir()+"/key"
	addLocalVolumes(n, 1)
	n.run("eggs", "key", "new", key)
	n.run(n.kubectl("create", "secret", "generic", "eggsfs-cluster-key", "--from-file=key="+key)...)
	n.run("helm", "install", "second", chart, "--namespace="+n.name, "--wait",
		"--set=image.registry=localhost,image.tag="+firstTag+",driver.enabled=false",
		"--set=nodes.replicas=1,nodes.createCluster=true,nodes.data.storageClass=local,nodes.data.size=1Gi")
	n.run("eggs", "--cluster="+hostAddress, "--key-file="+key, "put", "/etc/group", "/file")
	n.expect(prints("file", n.kubectl("exec", "eggsfs-second-node-0", "--", "eggs", "ls", "/")...))
	n.run("curl", "-fsS", "http://127.0.0.1:5000/readyz")
	n.expect(fails("exit status 7", "curl", "-fsS", "http://"+hostAddress+":5000/readyz"))
	n.run("helm", "uninstall", "second", "--namespace="+n.name, "--wait")
}

// A fourth node joins and leaves by the steps of the guide, while a pod writes. No other node restarts.
func testScaling(t *testing.T) {
	n, system := newNamespace(t, "scaling"), namespace{t, release}
	volume := n.claim(claim{name: "data"})
	n.start(pod{name: "a", claim: "data", script: writer})
	first := nodeProcess(t, nodePod(0))
	eggs := func(args ...string) string {
		t.Helper()
		return n.run(system.kubectl(append([]string{"exec", nodePod(0), "--", "eggs"}, args...)...)...)
	}
	nodes := func() map[string]string {
		ids := map[string]string{}
		for _, node := range decodeList[struct{ ID, Host string }](t, eggs("node", "list", "-ojson")) {
			ids[node.Host] = node.ID
		}
		return ids
	}
	addLocalVolumes(n, 2)
	upgradeRelease(t, "--set=nodes.replicas=4")
	id := nodes()[nodePod(3)]
	if id == "" {
		t.Fatalf("the fourth node is not among %v", nodes())
	}
	n.awaitProgress("a")

	eggs("node", "drain", id)
	eggs("node", "remove", id)
	upgradeRelease(t, "--set=nodes.replicas=3")
	n.run(system.kubectl("delete", "pvc", "data-"+nodePod(3), "disk-d1-"+nodePod(3))...)
	if ids := nodes(); len(ids) != 3 || nodeProcess(t, nodePod(0)) != first {
		t.Errorf("got the nodes %v, want the first three without a restart", ids)
	}
	n.awaitProgress("a")
	n.checkNoErrors("a")
	n.checkAcknowledged("a", volumeDir+volume)
}

// The guide's rotation of the cluster key restarts no pod, and running and new mounts work afterwards. An emptied
// Secret gets a new key, which reaches the running mount.
func testKeyRotation(t *testing.T) {
	n, system := newNamespace(t, "rotation"), namespace{t, release}
	volume := n.claim(claim{name: "data"})
	n.claim(claim{name: "idle"})
	n.start(pod{name: "a", claim: "data", script: writer})
	update := func(secret, file string) {
		system.apply("%s", n.run(system.kubectl("create", "secret", "generic", secret, "--from-file=key="+file,
			"--dry-run=client", "-oyaml")...))
	}
	n.run("eggs", "key", "rotate")
	update("eggsfs-cluster-key", clusterKey)
	n.run("eggs", "--key-file="+gatewayKey, "ls", "/")
	update("eggsfs-gateway-key", gatewayKey)
	for _, k := range listKeys(t) {
		if k.State == "expiring" && !strings.HasPrefix(k.Name, "pvc-") { // of the static volumes of other scenarios
			n.run("eggs", "key", "revoke", k.Name)
		}
	}
	await(t, "the renewal of all keys", fails("exit status 1", "sh", "-c", "eggs key list | grep expiring"))
	for secret, file := range map[string]string{"eggsfs-cluster-key": clusterKey, "eggsfs-gateway-key": gatewayKey} {
		await(t, "the delivery of the Secret "+secret, func() error { return checkDelivered(t, file) })
	}
	n.run("eggs", "key", "rotate", "--finish")
	update("eggsfs-cluster-key", clusterKey)
	fresh := keyOf(t, n.claim(claim{name: "new"}))
	n.expect(succeeds("eggs", "--key-file="+fresh, "ls", "/")) // at once, not after the controller has replaced it
	n.start(pod{name: "idle", claim: "idle"}, pod{name: "new", claim: "new"})
	n.awaitProgress("a")
	n.checkNoErrors("a")
	testGateway(t)

	leaked := keyOf(t, volume)
	n.run(system.kubectl("patch", "secret", volume, "-p", `{"data": {"key": ""}}`)...)
	await(t, "the revocation", fails("exit status 5", "eggs", "--key-file="+leaked, "ls", "/"))
	await(t, "an error of the writer", succeeds("test", "-s", n.report("a", "errors")))
	t.Logf("the writer has continued %v after the revocation", n.awaitProgress("a")["a"])
	n.checkAcknowledged("a", volumeDir+volume)
}

// checkDelivered fails while a pod has an older version of a key file. The kubelet updates each pod on its own.
func checkDelivered(t *testing.T, file string) error {
	want := readFile(t, file)
	kind, _, _ := bytes.Cut(want, []byte("\n")) // a comment that names the key
	copies, _ := filepath.Glob("/var/lib/kubelet/pods/*/volumes/kubernetes.io~secret/key/key")
	for _, path := range copies {
		if got, err := os.ReadFile(path); err != nil || bytes.HasPrefix(got, kind) && !bytes.Equal(got, want) {
			return errors.Join(errors.New(path+" is outdated"), err)
		}
	}
	return nil
}

// An installation after helm uninstall resumes with the cluster and its claims. All nodes have new addresses.
func testReinstall(t *testing.T) {
	n := newNamespace(t, "reinstall")
	n.claim(claim{name: "data"})
	n.start(pod{name: "a", claim: "data"})
	n.run(n.sh("a", "echo text >/data/file")...)
	n.run(n.kubectl("delete", "pod", "a")...)

	values := t.TempDir() + "/values.yaml"
	check(t, writeFile(values, n.run("helm", "get", "values", release, "--namespace="+release, "-oyaml")))
	uninstallRelease(t)
	n.run("helm", "install", release, chart, "--namespace="+release, "--values="+values)
	awaitRelease(t)
	n.start(pod{name: "b", claim: "data"})
	n.expect(prints("text", n.sh("b", "cat /data/file")...))
}
