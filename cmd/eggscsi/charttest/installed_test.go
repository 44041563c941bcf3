//go:build kubernetes

package charttest

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"eggsfs/internal/testing/wait"
)

// upgradeNodes returns the arguments of helm that install or upgrade a release without a driver.
func upgradeNodes(release, chart string, overrides ...string) []string {
	return slices.Concat([]string{"upgrade", "--install", release, chart, "--set=driver.enabled=false"},
		values(overrides...))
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

// The guide's values for a migration are accepted while no node is ready, when a rolling update is refused.
func testMigration(t *testing.T, s shell) {
	const set = "statefulset/eggsfs-old-node"
	setAvailable := func(count int) {
		s.run(t, "kubectl", "patch", set, "--subresource=status", "--type=merge", fmt.Sprintf(
			`--patch={"status": {"replicas": 3, "readyReplicas": %d, "availableReplicas": %[1]d}}`, count))
	}
	variables := func() string {
		return s.run(t, "kubectl", "get", set, "--output=jsonpath={..env[*].name}")
	}
	s.run(t, "helm", upgradeNodes("old", chart)...)
	defer s.run(t, "helm", "uninstall", "old")
	setAvailable(0)
	wait.NoError(t, "the admission policy", func() error {
		_, stderr, _ := s.try("", "kubectl", "set", "image", set, "node=new", "--dry-run=server")
		if !strings.Contains(stderr, "not all nodes are ready") {
			return fmt.Errorf("a rolling update was not refused: %s", stderr)
		}
		return nil
	})

	guide, err := os.ReadFile(repository + "/docs/guide/kubernetes.md")
	check(t, err)
	for _, m := range example.FindAllStringSubmatch(string(guide), -1) {
		if m[1] == "values-migrate.yaml" {
			s.run(t, "helm", append(upgradeNodes("old", chart, "image.tag=new"), "--values="+s.write(t, m[1], m[2]))...)
		}
	}
	if got := variables(); !strings.Contains(got, "EGGS_MIGRATE") {
		t.Errorf("the nodes have only the variables %s", got)
	}
	setAvailable(3)
	s.run(t, "helm", upgradeNodes("old", chart, "image.tag=new")...)
	if got := variables(); strings.Contains(got, "EGGS_MIGRATE") {
		t.Errorf("after the migration, the nodes still have the variables %s", got)
	}
}
