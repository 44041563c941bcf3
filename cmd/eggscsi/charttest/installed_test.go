//go:build kubernetes

package charttest

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// upgradeNodes returns the arguments of helm that install or upgrade a release without a driver.
func upgradeNodes(release, chart string, overrides ...string) []string {
	return slices.Concat([]string{"upgrade", "--install", release, chart, "--set=driver.enabled=false"},
		values(overrides...))
}

// installAsReleased installs nodes with the probe and the annotations of release 0.3, until the test ends.
func (s shell) installAsReleased(t *testing.T, release string) {
	s.run(t, "helm", upgradeNodes(release, chart, "nodes.readiness=node")...)
	t.Cleanup(func() { s.run(t, "helm", "uninstall", release) })
	s.run(t, "kubectl", "annotate", "statefulset/eggsfs-"+release+"-node", "eggsfs/chart-")
}

// An image of release 0.3 ignores the probe's parameter and nodes.standby. Nothing said so.
func testReleasedImage(t *testing.T, s shell) {
	const message = "is the image of release 0.3"
	s.installAsReleased(t, "old")
	for range 2 { // the second upgrade finds a StatefulSet of this chart
		if notes := s.run(t, "helm", upgradeNodes("old", chart)...); !strings.Contains(notes, message) {
			t.Errorf("the notes have no warning:\n%s", notes)
		}
	}
	s.refuse(t, message, upgradeNodes("old", chart, "nodes.standby=true")...)
	notes := s.run(t, "helm", upgradeNodes("old", chart, "image.tag=new,nodes.standby=true")...)
	if strings.Contains(notes, message) {
		t.Errorf("the notes warn of a new image:\n%s", notes)
	}
}

// To add a disk, the guide deletes the StatefulSet and keeps its pods. The next one did not select those of release
// 0.3.
func testOrphanedPods(t *testing.T, s shell) {
	const name = "eggsfs-orphans-node"
	selects := func(label string) {
		t.Helper()
		s.run(t, "helm", upgradeNodes("orphans", chart)...)
		got := s.run(t, "kubectl", "get", "statefulset", name, "--output=jsonpath={.spec.selector}")
		if !strings.Contains(got, label) {
			t.Errorf("the selector %s lacks %s", got, label)
		}
		s.run(t, "helm", "uninstall", "orphans")
	}
	s.run(t, "kubectl", "run", name+"-1", "--image=none", "--labels=app.kubernetes.io/instance=orphans")
	selects("app.kubernetes.io/instance")
	s.run(t, "kubectl", "label", "pod", name+"-1", "eggsfs/node-of=orphans")
	selects("eggsfs/node-of")
}

// On Kubernetes 1.37, only the pods of release 0.4 get no rolling update. A copy of the
// chart takes this server for such a release.
func testNewerKubernetes(t *testing.T, s shell) {
	const file = "newer/templates/check-upgrade.yaml"
	newer := s.path("newer")
	check(t, os.CopyFS(newer, os.DirFS(chart)))
	text, err := os.ReadFile(s.path(file))
	check(t, err)
	s.write(t, file, strings.ReplaceAll(string(text), ">=1.37.0-0", ">=1.29.0-0"))

	s.installAsReleased(t, "newer")
	s.run(t, "helm", upgradeNodes("newer", newer, "image.tag=b")...)
	s.run(t, "helm", upgradeNodes("newer", newer, "image.tag=a")...)
	s.run(t, "kubectl", "run", "eggsfs-newer-node-1", "--image=none", "--override-type=strategic", `--overrides={"spec":
		{"containers": [{"name": "eggsfs-newer-node-1",
		"readinessProbe": {"httpGet": {"path": "/readyz?redundant", "port": 5000}}}]}}`)
	for _, change := range []string{"image.tag=c", "image.tag=b,nodes.readiness=node"} {
		s.refuse(t, "would stop all nodes at once", upgradeNodes("newer", newer, change)...)
	}
	s.run(t, "helm", upgradeNodes("newer", newer, "image.tag=c,nodes.updateStrategy=OnDelete")...)
}
