//go:build kubernetes

package kubetest

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"testing"
)

// Two pods, one of them not root, see each other's changes through one mount daemon, which ends after the last pod.
func testSharedClaim(t *testing.T) {
	n := newNamespace(t, "shared")
	volume := n.claim(claim{name: "data"})
	n.start(pod{name: "a", claim: "data"},
		pod{name: "b", claim: "data", container: "securityContext: {runAsUser: 1000}"})
	n.run(n.sh("a", "echo one >/data/file; chmod 666 /data/file")...)
	n.run(n.sh("b", "echo two >>/data/file; mkdir /data/dir")...)
	n.expect(prints("one\ntwo\n1000", n.sh("a", "cat /data/file; stat -c %u /data/dir")...))
	n.expect(prints("one\ntwo", "eggs", "cat", volumeDir+volume+"/file"))
	daemon := mountDaemon(t, volume)

	n.run(n.kubectl("delete", "pod", "a")...)
	n.expect(prints("one\ntwo", n.sh("b", "cat /data/file")...))
	n.run(n.kubectl("delete", "pod", "b")...)
	await(t, "the end of the mount daemon", succeeds("test", "!", "-e", fmt.Sprint("/proc/", daemon)))
}

// A writer that is killed, alone or with its pod, leaves the previous version of a write-once file. The mount daemon
// can see that only from the host's PID namespace.
func testKilledWriter(t *testing.T) {
	n := newNamespace(t, "killed")
	volume := n.claim(claim{name: "data", class: n.class("once", `{"parameters": {"files": "write-once"}}`)})
	const partial = "exec 3>/data/model; echo partial >&3; touch /report/open; "
	n.start(pod{name: "reader", claim: "data"})
	n.run(n.sh("reader", "echo complete >/data/model")...)

	n.expect(fails("exit code 137", n.sh("reader", partial+"kill -KILL $$")...))
	n.expect(prints("complete", n.sh("reader", "cat /data/model")...))

	n.start(pod{name: "writer", claim: "data", script: partial + "exec sleep inf"})
	await(t, "the partial file", succeeds("test", "-e", n.report("writer", "open")))
	n.run(n.kubectl("delete", "pod", "writer")...)
	n.expect(prints("complete", n.sh("reader", "cat /data/model")...))
	n.expect(prints("complete", "eggs", "cat", volumeDir+volume+"/model"))
}

// keyOf writes the key of a dynamic volume to a file.
func keyOf(t *testing.T, volume string) string {
	file := t.TempDir() + "/key"
	key := run(t, "kubectl", "--namespace="+release, "get", "secret", volume, "--template={{.data.key | base64decode}}")
	check(t, os.WriteFile(file, []byte(key+"\n"), 0o600))
	return file
}

// The key of a claim reaches no other claim, and the kubelet gets only the keys of its pods.
func testIsolation(t *testing.T) {
	n := newNamespace(t, "isolation")
	own, other := n.claim(claim{name: "own"}), n.claim(claim{name: "other"})
	n.run("eggs", "put", "/etc/passwd", volumeDir+other+"/private")
	n.start(pod{name: "a", claim: "own"})
	n.run(n.sh("a", "echo mine >/data/file")...)

	key := "--key-file=" + keyOf(t, own)
	n.expect(prints("file", "eggs", key, "ls", "/"))
	n.expect(prints("mine", "eggs", key, "cat", "/file"))
	for _, path := range []string{volumeDir + other + "/private", "/../" + other + "/private", "/../" + own + ".json"} {
		n.expect(fails("exit status 3", "eggs", key, "cat", path))
	}
	n.expect(fails("exit status 5", "eggs", key, "volume", "list"))

	asKubelet := []string{"kubectl", "--kubeconfig=" + kubeconfig("kubelet"), "--namespace=" + release, "get", "secret"}
	n.expect(succeeds(append(asKubelet, own)...))
	n.expect(fails("Forbidden", append(asKubelet, other)...))

	wrong := n.class("wrong", `{"parameters": {"csi.storage.k8s.io/node-publish-secret-name": "`+other+`"}}`)
	n.claim(claim{name: "wrong", class: wrong})
	n.requestPod(pod{name: "b", claim: "wrong"})
	n.awaitEvent("pod/b", "is not confined to this volume")
}

// An unknown parameter or mount option is named in an event of the claim.
func testRefusals(t *testing.T) {
	n := newNamespace(t, "refusals")
	n.requestClaim(claim{name: "parameter", class: n.class("parameter", `{"parameters": {"colour": "red"}}`)})
	n.requestClaim(claim{name: "option", class: n.class("option", `{"mountOptions": ["suid"]}`)})
	n.requestClaim(claim{name: "block", spec: "volumeMode: Block"})
	n.awaitEvent("pvc/parameter", `the parameter "colour"`)
	n.awaitEvent("pvc/option", `"suid"`)
	n.awaitEvent("pvc/block", "block volumes are not supported")
}

// A pod that asks for read-only access cannot write, beside one that can.
func testReadOnly(t *testing.T) {
	n := newNamespace(t, "readonly")
	n.claim(claim{name: "data"})
	n.claim(claim{name: "readers", mode: "ReadOnlyMany"})
	n.start(pod{name: "writer", claim: "data"}, pod{name: "reader", claim: "data", readOnly: true},
		pod{name: "many", claim: "readers"})
	n.run(n.sh("writer", "echo text >/data/file")...)
	n.expect(prints("text", n.sh("reader", "cat /data/file")...))
	n.expect(fails("Read-only file system", n.sh("reader", "touch /data/new")...))
	n.expect(fails("Read-only file system", n.sh("many", "touch /data/new")...))
}

// A static volume shows an existing directory or a snapshot of it, with the rights of its key.
func testStaticVolumes(t *testing.T) {
	n := newNamespace(t, "static")
	dir := "/" + n.name
	n.run("eggs", "mkdir", dir)
	n.run("eggs", "put", "/etc/group", dir+"/old")
	n.run("eggs", "snapshot", "make", dir, "first")
	n.run("eggs", "put", "/etc/group", dir+"/new")
	for _, role := range []string{"reader", "client"} {
		file := t.TempDir() + "/key"
		n.run("eggs", "key", "make", "--role="+role, "--output="+file, n.name+"-"+role)
		n.run(n.kubectl("create", "secret", "generic", role, "--from-file="+file)...)
	}
	var pods []pod
	for _, v := range []struct{ name, secret, attributes string }{
		{"reader", "reader", ""}, {"writer", "client", ""}, {"snapshot", "client", "snapshot: first"},
	} {
		n.apply(`
apiVersion: v1
kind: PersistentVolume
metadata: {name: %[1]s-%[2]s, labels: {kubetest: scenario}}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteMany]
  csi:
    driver: eggsfs.csi
    volumeHandle: %[1]s-%[2]s
    nodePublishSecretRef: {namespace: %[1]s, name: %[3]s}
    volumeAttributes: {path: /%[1]s, %[4]s}
`, n.name, v.name, v.secret, v.attributes)
		n.claim(claim{name: v.name, class: `""`, spec: "volumeName: " + n.name + "-" + v.name})
		pods = append(pods, pod{name: v.name, claim: v.name})
	}
	n.start(pods...)
	n.run(n.sh("writer", "echo text >/data/newest")...)
	n.expect(prints("new\nnewest\nold\ntext", n.sh("reader", "ls /data; cat /data/newest")...))
	n.expect(prints("old", n.sh("snapshot", "ls /data")...))
	n.expect(fails("Read-only file system", n.sh("reader", "touch /data/file")...))
	n.expect(fails("Read-only file system", n.sh("snapshot", "touch /data/file")...))
}

// A full claim takes more data after its expansion, without a restart of its pod.
func testExpansion(t *testing.T) {
	n := newNamespace(t, "expansion")
	n.claim(claim{name: "data", size: "4Mi"})
	n.start(pod{name: "a", claim: "data"})
	write := n.sh("a", "dd if=/dev/zero of=$(mktemp -p /data) bs=1M count=3 conv=fsync")
	await(t, "the quota", fails("quota exceeded", write...))
	n.run(n.kubectl("patch", "pvc", "data", `--patch={"spec": {"resources": {"requests": {"storage": "1Gi"}}}}`)...)
	n.awaitField("pvc/data", ".status.capacity.storage", "1Gi")
	await(t, "the new size", prints("1048576", n.sh("a", "df -Pk /data | awk 'END { print $2 }'")...))
	await(t, "space for a write", succeeds(write...))
}

// A restored snapshot has the old content and a clone the present one. Both are independent of their source.
func testSnapshots(t *testing.T) {
	n := newNamespace(t, "snapshots")
	volume := n.claim(claim{name: "data"})
	n.start(pod{name: "source", claim: "data"})
	sum := n.run(n.sh("source", "cd /data; echo old >file; head -c 3000000 /dev/urandom | tee large | md5sum")...)
	n.apply(`
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshot
metadata: {name: first}
spec: {volumeSnapshotClassName: %s, source: {persistentVolumeClaimName: data}}
`, snapshotClass)
	n.awaitField("volumesnapshot/first", ".status.readyToUse", "true")
	n.run(n.sh("source", "echo new >/data/file")...)
	n.claim(claim{
		name: "restored", spec: "dataSource: {apiGroup: snapshot.storage.k8s.io, kind: VolumeSnapshot, name: first}",
	})
	n.claim(claim{name: "clone", spec: "dataSource: {kind: PersistentVolumeClaim, name: data}"})
	n.start(pod{name: "restored", claim: "restored"}, pod{name: "clone", claim: "clone"})
	n.run(n.sh("clone", "echo changed >>/data/file")...)
	n.expect(prints("new", n.sh("source", "cat /data/file")...))

	n.run(n.kubectl("delete", "pod/source", "volumesnapshot/first", "pvc/data")...)
	n.run("kubectl", "wait", "--for=delete", "--timeout="+limit.String(), "pv/"+volume)
	const read = "cat /data/file; md5sum </data/large"
	n.expect(prints("old\n"+sum, n.sh("restored", read)...))
	n.expect(prints("new\nchanged\n"+sum, n.sh("clone", read)...))
}

// The kubelet's metrics have the size and the usage of a claim, and not those of the cluster.
func testStatistics(t *testing.T) {
	n := newNamespace(t, "statistics")
	n.claim(claim{name: "data", size: "100Gi"})
	n.start(pod{name: "a", claim: "data"})
	n.run(n.sh("a", "dd if=/dev/zero of=/data/file bs=1M count=5")...)
	await(t, "the claim's metrics", func() error {
		metrics := n.run("kubectl", "get", "--raw=/api/v1/nodes/"+hostName+"/proxy/metrics")
		got := map[string]float64{}
		sample := regexp.MustCompile(`kubelet_volume_stats_(\w+)\{namespace="` + n.name + `".*\} (\S+)`)
		for _, m := range sample.FindAllStringSubmatch(metrics, -1) {
			got[m[1]], _ = strconv.ParseFloat(m[2], 64)
		}
		if got["capacity_bytes"] != 100<<30 || got["used_bytes"] != 5<<20 || got["available_bytes"] <= 0 {
			return fmt.Errorf("got %v, want 5 MiB in 100 GiB", got)
		}
		return nil
	})
}
