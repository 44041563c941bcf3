//go:build kubernetes

package kubetest

import (
	"bytes"
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"
)

// livenessProbe restarts a container whose mount is dead.
const livenessProbe = "livenessProbe: {exec: {command: [stat, -f, /data]}, periodSeconds: 10, timeoutSeconds: 60}"

// recovering describes the ways in which a pod gets over the loss of its mount daemon.
type recovering struct {
	pod
	dir string // of its files, in the volume
}

var recoveringPods = []recovering{
	{pod{name: "restarted", claim: "data", script: writer, container: livenessProbe}, ""},
	{pod{name: "propagated", claim: "data", script: writer, mount: "mountPropagation: HostToContainer"}, ""},
	{pod{name: "subpath", claim: "data", script: writer, container: livenessProbe, mount: "subPath: a/b"}, "/a/b"},
}

// checkRecovery ends a mount daemon under writers. They must continue without help, lose nothing that was acknowledged,
// and never write to the local disk. Their pods must be deletable afterwards.
func checkRecovery(n namespace, fault func(daemon int)) {
	volume := n.claim(claim{name: "data"})
	var names []string
	for _, p := range recoveringPods {
		n.requestPod(p.pod)
		names = append(names, p.name)
	}
	n.requestPod(pod{name: "unaware", claim: "data", script: writer})
	n.start(pod{name: "reader", claim: "data", mount: "mountPropagation: HostToContainer, readOnly: true"})
	n.awaitProgress(append(names, "unaware")...)

	fault(mountDaemon(n.T, volume))
	n.Logf("the writers have continued after %v", n.awaitProgress(names...))
	for _, p := range recoveringPods {
		n.checkAcknowledged(p.name, volumeDir+volume+p.dir)
	}
	n.expect(prints("0", n.field("pod/propagated", ".status.containerStatuses[0].restartCount")...))
	n.expect(fails("not connected", n.sh("unaware", "touch /data/written.late")...))
	n.checkAcknowledged("unaware", volumeDir+volume)
	checkLocalDisk(n.T)
	target := "/var/lib/kubelet/pods/" + n.run(n.field("pod/reader", ".metadata.uid")...) +
		"/volumes/kubernetes.io~csi/" + volume + "/mount"
	await(n.T, "the repair of the reader's mount", succeeds("stat", "-f", target))
	n.expect(fails("not connected", n.sh("reader", "touch /data/written.reader")...)) // the new mount is writable

	daemon := mountDaemon(n.T, volume)
	n.run(n.kubectl("delete", "pods", "--all")...)
	await(n.T, "the end of the mount daemon", succeeds("test", "!", "-e", fmt.Sprint("/proc/", daemon)))
	await(n.T, "the end of all mounts",
		fails("exit status 1", "grep", "-e", volume, "-e", stagingPath(volume), "/proc/mounts"))
}

func testKilledDaemon(t *testing.T) {
	checkRecovery(newNamespace(t, "daemon"), func(daemon int) { kill(t, daemon) })
}

func testDeletedMounter(t *testing.T) {
	checkRecovery(newNamespace(t, "mounter"), func(int) {
		run(t, "kubectl", "--namespace="+release, "delete", "pod", "--selector="+component("csi-mounter"))
	})
}

// The kubelet, the mounter and a daemon end together, so the next kubelet finds a dead staging mount.
func testCrashedHost(t *testing.T) {
	checkRecovery(newNamespace(t, "crash"), func(daemon int) {
		killDaemon(t, "kubelet")
		mounters := processes("--key-dir=/run/eggscsi")
		if len(mounters) != 1 {
			t.Fatalf("the mounters are %v, want one", mounters)
		}
		check(t, errors.Join(syscall.Kill(mounters[0], syscall.SIGSTOP), syscall.Kill(daemon, syscall.SIGKILL)))
		kill(t, mounters[0])
		startDaemon(t, "kubelet")
	})
}

// While each node's pod is deleted in turn, the last one without a grace period, writers get no error.
func testDeletedNode(t *testing.T) {
	n := newNamespace(t, "node")
	volume := n.claim(claim{name: "data"})
	n.start(pod{name: "a", claim: "data", script: writer}, pod{name: "b", claim: "data", script: writer})
	for i := range 3 {
		n.awaitProgress("a", "b")
		name, start := nodePod(i), time.Now()
		if i == 2 {
			kill(t, nodeProcess(t, name))
		}
		run(t, "kubectl", "--namespace="+release, "delete", "pod", name)
		n.awaitProgress("a", "b")
		awaitRelease(t)
		t.Logf("the cluster is healthy %v after the deletion of %s", time.Since(start).Round(time.Second), name)
	}
	n.awaitProgress("a", "b")
	for _, pod := range []string{"a", "b"} {
		n.checkNoErrors(pod)
		n.checkAcknowledged(pod, volumeDir+volume)
	}
}

// Pods keep their files while the kubelet is down. The next kubelet finds the driver and the mounts: it ends a mount
// whose pod was deleted meanwhile, starts new pods, and still replaces a killed daemon.
func testKubeletRestart(t *testing.T) {
	n := newNamespace(t, "kubelet")
	kept, abandoned := n.claim(claim{name: "data"}), n.claim(claim{name: "abandoned"})
	n.start(pod{name: "holder", claim: "data", script: holder}, pod{name: "deleted", claim: "abandoned"},
		pod{name: "writer", claim: "data", script: writer, mount: "mountPropagation: HostToContainer"})
	n.hold("holder", "before")
	orphan := mountDaemon(t, abandoned)

	killDaemon(t, "kubelet")
	n.hold("holder", "during")
	n.run(n.kubectl("delete", "pod", "deleted", "--force")...)
	startDaemon(t, "kubelet")
	n.start(pod{name: "new", claim: "data"})
	n.hold("holder", "after")
	n.expect(prints("before\nduring\nafter", n.sh("new", "cat /data/held")...))
	n.checkNoErrors("writer")
	await(t, "the end of the deleted pod's daemon", succeeds("test", "!", "-e", fmt.Sprint("/proc/", orphan)))

	kill(t, mountDaemon(t, kept))
	n.awaitProgress("writer")
	n.checkAcknowledged("writer", volumeDir+kept)
}

// helm upgrade replaces nodes, controller and node service under an open file. Running mounts keep their eggsfuse, and
// new ones get that of the new image, from the old mounter.
func testUpgrade(t *testing.T) {
	n := newNamespace(t, "upgrade")
	old := n.claim(claim{name: "old"})
	n.start(pod{name: "holder", claim: "old", script: holder}, pod{name: "writer", claim: "old", script: writer})
	n.hold("holder", "before")
	daemon := mountDaemon(t, old)

	upgradeRelease(t, "--set=image.tag="+upgradeTag+",driver.mounter.imageTag="+firstTag, "--wait")
	for name, tag := range map[string]string{"csi-node": upgradeTag, "csi-mounter": firstTag} {
		n.expect(prints(eggsImage+":"+tag, "kubectl", "--namespace="+release, "get", "pods",
			"--selector="+component(name), "--output=jsonpath={.items[*].spec.containers[0].image}"))
	}
	n.hold("holder", "after")
	fresh := n.claim(claim{name: "new"})
	n.start(pod{name: "new", claim: "new"}, pod{name: "reader", claim: "old"})
	n.expect(prints("before\nafter", n.sh("reader", "cat /data/held")...))
	n.run(n.sh("new", "echo text >/data/file")...)
	n.checkNoErrors("writer")
	n.checkAcknowledged("writer", volumeDir+old)

	upgraded := func(pid int) bool {
		return bytes.HasSuffix(readFile(t, fmt.Sprint("/proc/", pid, "/exe")), []byte(upgradeMark))
	}
	if mountDaemon(t, old) != daemon || upgraded(daemon) {
		t.Error("the running mount has a new daemon")
	}
	if !upgraded(mountDaemon(t, fresh)) {
		t.Error("the new mount has the old eggsfuse")
	}
}
