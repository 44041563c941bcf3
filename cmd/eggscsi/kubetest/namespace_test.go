//go:build kubernetes

package kubetest

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
)

// scenarioLabel is on the namespaces of all scenarios.
const scenarioLabel = "kubetest=scenario"

// namespace has the objects of one scenario. Its pods end with the scenario, unless that fails in a sandbox
// that is kept. Its claims stay.
type namespace struct {
	*testing.T
	name string
}

var suffixes atomic.Int32

// uniqueSuffix lets a scenario run again in the same sandbox.
func uniqueSuffix() string { return fmt.Sprint(os.Getpid(), "-", suffixes.Add(1)) }

func newNamespace(t *testing.T, prefix string) namespace {
	n := namespace{t, prefix + "-" + uniqueSuffix()}
	run(t, "kubectl", "create", "namespace", n.name)
	run(t, "kubectl", "label", "namespace", n.name, scenarioLabel)
	await(t, "the service account", succeeds(n.kubectl("get", "serviceaccount", "default")...))
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(n.run(n.kubectl("get", "pods,pvc,events")...))
		}
		if !t.Failed() || !*keep {
			n.run(n.kubectl("delete", "pods", "--all", "--wait=false")...)
		}
	})
	return n
}

func (n namespace) kubectl(args ...string) []string {
	return append([]string{"kubectl", "--namespace=" + n.name}, args...)
}

func (n namespace) run(command ...string) string {
	n.Helper()
	return run(n.T, command...)
}

// expect fails the test unless a condition holds at once.
func (n namespace) expect(condition func() error) {
	n.Helper()
	check(n.T, condition())
}

func (n namespace) apply(format string, a ...any) {
	n.Helper()
	_, err := try(fmt.Sprintf(format, a...), n.kubectl("apply", "--filename=-")...)
	check(n.T, err)
}

// field is the command that prints a field of an object.
func (n namespace) field(object, path string) []string {
	return n.kubectl("get", object, "--output=jsonpath={"+path+"}")
}

func (n namespace) awaitField(object, path, value string) {
	n.Helper()
	n.run(n.kubectl("wait", object, "--for=jsonpath={"+path+"}="+value, "--timeout="+limit.String())...)
}

// awaitEvent waits until an object has an event that contains a text.
func (n namespace) awaitEvent(object, text string) {
	n.Helper()
	await(n.T, "an event of "+object, func() error {
		events, err := try("", n.kubectl("events", "--for="+object)...)
		if err == nil && !strings.Contains(events, text) {
			err = fmt.Errorf("want %q in:\n%s", text, events)
		}
		return err
	})
}

// sh is the command that runs a script in a pod.
func (n namespace) sh(pod, script string) []string {
	return n.kubectl("exec", pod, "--", "sh", "-ec", script)
}

// claim describes a PersistentVolumeClaim.
type claim struct {
	name, class, size, mode string
	spec                    string // one more field, in YAML
}

func (n namespace) requestClaim(c claim) {
	n.Helper()
	n.apply(`
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: %s}
spec:
  storageClassName: %s
  resources: {requests: {storage: %s}}
  accessModes: [%s]
  %s
`, c.name, cmp.Or(c.class, storageClass), cmp.Or(c.size, "1Gi"), cmp.Or(c.mode, "ReadWriteMany"), c.spec)
}

// claim creates a claim, and returns the name of its PersistentVolume.
func (n namespace) claim(c claim) string {
	n.Helper()
	n.requestClaim(c)
	n.awaitField("pvc/"+c.name, ".status.phase", "Bound")
	return n.run(n.field("pvc/"+c.name, ".spec.volumeName")...)
}

// class creates a StorageClass that differs from the chart's in a JSON merge patch.
func (n namespace) class(name, patch string) string {
	n.Helper()
	name = n.name + "-" + name
	class := n.run("kubectl", "get", "storageclass", storageClass, "--output=json")
	var err error
	for _, patch := range []string{`{"metadata": null}`, `{"metadata": {"name": "` + name + `"}}`, patch} {
		class, err = try(class, "kubectl", "patch", "--local", "-f-", "--type=merge", "-ojson", "--patch="+patch)
		check(n.T, err)
	}
	n.apply("%s", class)
	return name
}

// pod describes a pod with one container. It has a claim at /data, and a directory of the host at /report.
type pod struct {
	name, claim string
	script      string // runs in the background
	mount       string // more fields of the volumeMount, in YAML
	container   string // more fields of the container
	readOnly    bool
}

func (n namespace) requestPod(p pod) {
	n.Helper()
	n.apply(`
apiVersion: v1
kind: Pod
metadata: {name: %s}
spec:
  terminationGracePeriodSeconds: 1
  automountServiceAccountToken: false
  volumes:
  - {name: data, persistentVolumeClaim: {claimName: %s, readOnly: %t}}
  - {name: report, hostPath: {path: %s, type: DirectoryOrCreate}}
  containers:
  - {name: main, image: "%s", command: [sh, -c, %q],
     volumeMounts: [{name: report, mountPath: /report}, {name: data, mountPath: /data, %s}], %s}
`, p.name, p.claim, p.readOnly, n.report(p.name, ""), shellImage,
		strings.ReplaceAll("trap exit TERM; ("+cmp.Or(p.script, ":")+") & sleep inf & wait", "$", "$$"),
		p.mount, p.container)
}

// start creates pods, and waits until they run.
func (n namespace) start(pods ...pod) {
	n.Helper()
	for _, p := range pods {
		n.requestPod(p)
	}
	for _, p := range pods {
		n.awaitField("pod/"+p.name, ".status.phase", "Running")
	}
}

// report returns the path on the host of a file in a pod's /report.
func (n namespace) report(pod, file string) string {
	return filepath.Join("/tmp/reports", n.name, pod, file)
}

func stagingPath(volume string) string {
	sum := sha256.Sum256([]byte(volume))
	return fmt.Sprintf("/var/lib/kubelet/plugins/kubernetes.io/csi/eggsfs.csi/%x/globalmount", sum)
}

// processes returns the ids of the sandbox's processes that have an argument.
func processes(argument string) (pids []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline") // the pattern is valid
	for _, file := range files {
		if text, _ := os.ReadFile(file); strings.Contains("\x00"+string(text), "\x00"+argument+"\x00") {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			pids = append(pids, pid)
		}
	}
	return pids
}

// mountDaemon returns the process id of a volume's eggsfuse.
func mountDaemon(t *testing.T, volume string) int {
	t.Helper()
	pids := processes(stagingPath(volume))
	if len(pids) != 1 {
		t.Fatalf("volume %s has the mount daemons %v, want one", volume, pids)
	}
	return pids[0]
}
