//go:build kubernetes

package kubetest

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

const (
	chart = repository + "/packaging/helm/eggsfs"
	// release is the name of the Helm release, and of its namespace.
	release        = "eggsfs"
	clusterAddress = "eggsfs-node.eggsfs.svc:3447"
	clusterKey     = configDir + "/cluster.key"
	gatewayKey     = configDir + "/gateway.key"
	storageClass   = "eggsfs"
	snapshotClass  = "eggsfs"
	volumeDir      = "/kubernetes/"
)

func component(name string) string { return "app.kubernetes.io/component=" + name }

func nodePod(index int) string { return fmt.Sprint("eggsfs-node-", index) }

// nodeProcess returns the process id of the eggsnode in a pod.
func nodeProcess(t *testing.T, pod string) int {
	address := run(t, namespace{t, release}.field("pod/"+pod, ".status.podIP")...)
	pids := processes("--listen=" + address + ":3447")
	if len(pids) != 1 {
		t.Fatalf("pod %s has the processes %v, want one", pod, pids)
	}
	return pids[0]
}

// addLocalVolumes provides for claims of nodes, each with a file system of its own.
func addLocalVolumes(n namespace, count int) {
	for range count {
		name := "local-" + uniqueSuffix()
		dir := "/var/lib/disks/" + name
		check(n.T, os.MkdirAll(dir, 0o755))
		n.run(busybox, "mount", "-t", "tmpfs", "-o", "size=8g,mode=755", "disk", dir)
		n.apply(`
apiVersion: v1
kind: PersistentVolume
metadata: {name: %s}
spec:
  storageClassName: local
  capacity: {storage: 8Gi}
  accessModes: [ReadWriteOnce]
  local: {path: %s}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/os, operator: Exists}]}]}}
`, name, dir)
	}
}

func installRelease(t *testing.T) {
	n := namespace{t, release}
	n.run("kubectl", "create", "namespace", release)
	n.apply(`
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
`)
	addLocalVolumes(n, 6)
	n.run("eggs", "key", "new", clusterKey)
	n.run(n.kubectl("create", "secret", "generic", "eggsfs-cluster-key", "--from-file=key="+clusterKey)...)
	n.run("helm", "install", release, chart, "--namespace="+release, "--values="+configs+"/values.yaml",
		"--set=nodes.createCluster=true", "--wait")
	awaitRelease(t)

	n.run("eggs", "mkdir", "/buckets")
	n.run("eggs", "key", "make", "--role=client", "--output="+gatewayKey, "gateway")
	n.run(n.kubectl("create", "secret", "generic", "eggsfs-gateway-key", "--from-file=key="+gatewayKey)...)
	upgradeRelease(t, "--set=nodes.createCluster=false,gateway.enabled=true")
}

// unreadyRefusal is in the chart's refusal to start a rolling update.
const unreadyRefusal = "not all nodes are ready"

func upgradeRelease(t *testing.T, flags ...string) {
	t.Helper()
	await(t, "ready nodes", func() error { // a pod may still be starting
		_, err := try("", upgradeCommand(flags...)...)
		if err != nil && !strings.Contains(err.Error(), unreadyRefusal) {
			t.Fatal(err)
		}
		return err
	})
	awaitRelease(t)
}

func upgradeCommand(flags ...string) []string {
	return append([]string{"helm", "upgrade", release, chart, "--namespace=" + release, "--reuse-values"}, flags...)
}

func awaitNoMounts(t *testing.T) {
	t.Helper()
	await(t, "the end of all mounts", fails("exit status 1", "grep", "fuse.eggsfs", "/proc/mounts"))
}

func uninstallRelease(t *testing.T) {
	t.Helper()
	awaitNoMounts(t)
	run(t, "helm", "uninstall", release, "--namespace="+release)
	await(t, "the end of the release's pods", prints("", "kubectl", "--namespace="+release, "get", "pods", "-oname"))
}

// inNode is the command that runs a program in a node's pod.
func inNode(index int, command ...string) []string {
	return append([]string{"kubectl", "--namespace=" + release, "exec", nodePod(index), "--"}, command...)
}

// awaitRelease waits until all pods of the release are current and ready, and the cluster is healthy.
func awaitRelease(t *testing.T) {
	t.Helper()
	awaitWorkloads(t)
	await(t, "a healthy cluster", succeeds("eggs", "status", "--exit-code"))
}

func awaitWorkloads(t *testing.T) {
	t.Helper()
	n := namespace{t, release}
	workloads := n.run(n.kubectl("get", "statefulsets,deployments,daemonsets", "-oname")...)
	for workload := range strings.FieldsSeq(workloads) {
		if !strings.HasSuffix(workload, "mounter") { // it has no rollouts, and the node service is not ready without it
			n.run(n.kubectl("rollout", "status", workload, "--timeout="+limit.String())...)
		}
	}
}
