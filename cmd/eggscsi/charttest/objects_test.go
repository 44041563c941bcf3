//go:build kubernetes

package charttest

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestWithServer(t *testing.T) {
	if *toolsDir == "" || *programsDir == "" {
		t.Fatal("-tools and -programs are required: run make kubernetes-test")
	}
	s := newShell(t)
	s.startServer(t)
	objects := s.renderAll(t)
	t.Run("Objects", func(t *testing.T) { s.accept(t, "default", objects) })
	t.Run("Pods", func(t *testing.T) { testPods(t, s, objects) })
	t.Run("Flags", func(t *testing.T) { testFlags(t, objects) })
	t.Run("Guides", func(t *testing.T) { testGuides(t, s) })
	t.Run("OrphanedPods", func(t *testing.T) { testOrphanedPods(t, s) })
	t.Run("Migration", func(t *testing.T) { testMigration(t, s) })
	t.Run("Upgrades", func(t *testing.T) { testUpgrades(t, s) })
}

// accept expects the API server to accept objects without a warning.
func (s shell) accept(t *testing.T, namespace string, objects []object) {
	t.Helper()
	var input strings.Builder
	for _, o := range objects {
		input.WriteString(format(t, o))
	}
	out, _, err := s.try(input.String(), "kubectl", "create", "--dry-run=server", "--validate=strict",
		"--warnings-as-errors", "--namespace="+namespace, "--output=name", "--filename=-")
	check(t, err)
	if got := strings.Count(out, "\n"); got != len(objects) {
		t.Fatalf("the API server has accepted %d of %d objects", got, len(objects))
	}
}

// testPods creates the workloads' pods, for which the API server has more checks than for templates. Those without the
// host's network must meet the Pod Security level restricted.
func testPods(t *testing.T, s shell, objects []object) {
	s.run(t, "kubectl", "create", "namespace", "restricted")
	s.run(t, "kubectl", "label", "namespace", "restricted", "pod-security.kubernetes.io/enforce=restricted")
	class := s.write(t, "priority.yaml", format(t, find(t, objects, "PriorityClass/eggsfs-node.default")))
	s.run(t, "kubectl", "create", "--filename="+class)
	defer s.run(t, "kubectl", "delete", "--filename="+class)
	pods := map[bool][]object{}
	for _, o := range objects {
		spec := maps.Clone(podSpec(o))
		if spec == nil {
			continue
		}
		for _, claim := range at[[]any](o, "spec", "volumeClaimTemplates") {
			volume := object{"name": at[string](claim, "metadata", "name"), "emptyDir": object{}}
			spec["volumes"] = append(slices.Clone(at[[]any](spec, "volumes")), volume)
		}
		metadata := maps.Clone(at[object](o, "spec", "template", "metadata"))
		metadata["name"] = "pod"
		if at[string](o, "kind") == "StatefulSet" { // its controller adds this label
			labels := maps.Clone(at[object](metadata, "labels"))
			labels["controller-revision-hash"] = at[string](o, "metadata", "name") + "-0123456789"
			metadata["labels"] = labels
		}
		host := at[bool](spec, "hostNetwork")
		pods[host] = append(pods[host], object{"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
	}
	s.accept(t, "default", pods[true])
	s.accept(t, "restricted", pods[false])
}

// testFlags looks for the flags of each container and each probe in the help of its program.
func testFlags(t *testing.T, objects []object) {
	helps := map[string]string{}
	checkFlags := func(dir string, words []any) {
		var command, flags []string
		for _, w := range words {
			if flag, ok := strings.CutPrefix(w.(string), "--"); ok {
				flags = append(flags, strings.Split(flag, "=")[0])
			} else if flags == nil {
				command = append(command, w.(string))
			}
		}
		name := strings.Join(command, " ")
		if helps[name] == "" {
			out, err := exec.Command(filepath.Join(dir, command[0]), append(command[1:], "--help")...).CombinedOutput()
			if helps[name] = string(out); err != nil {
				t.Errorf("%s --help: %v\n%s", name, err, out)
			}
		}
		for _, flag := range flags {
			if !regexp.MustCompile(`(?m)^ +(-\w, )?--?` + flag + `[\s[]`).MatchString(helps[name]) {
				t.Errorf("%s has no flag --%s", name, flag)
			}
		}
	}
	for _, o := range objects {
		for variable := range at[object](o, "data") { // of the nodes' ConfigMap
			flag := strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(variable, "EGGS_")), "_", "-")
			checkFlags(*programsDir, []any{"eggsnode", "--" + flag})
		}
		for _, c := range at[[]any](podSpec(o), "containers") {
			dir, command := *programsDir, at[[]any](c, "command")
			if command == nil {
				dir, command = filepath.Join(*toolsDir, "sidecars"), []any{"csi-" + at[string](c, "name")}
			}
			checkFlags(dir, slices.Concat(command, at[[]any](c, "args")))
			for _, probe := range []string{"livenessProbe", "readinessProbe"} {
				if command := at[[]any](c, probe, "exec", "command"); command != nil {
					checkFlags(dir, command)
				}
			}
		}
	}
}

// example matches a guide's YAML block, with the file name in its first line.
var example = regexp.MustCompile("(?s)```yaml\n(?:# (\\S+\\.yaml)\n)?(.*?)```")

// testGuides renders each example named values*.yaml, and submits it and all others to the API server.
func testGuides(t *testing.T, s shell) {
	for _, guide := range []string{"kubernetes.md", "kubernetes-volumes.md"} {
		text, err := os.ReadFile(repository + "/docs/guide/" + guide)
		check(t, err)
		var objects []object
		for _, m := range example.FindAllStringSubmatch(string(text), -1) {
			switch name := m[1]; {
			case name == "":
				t.Errorf("%s: an example lacks the line # NAME.yaml:\n%s", guide, m[2])
			case strings.HasPrefix(name, "values"):
				objects = append(objects, s.render(t, s.write(t, name, m[2]))...)
			default:
				objects = append(objects, parse(t, m[2])...)
			}
		}
		s.accept(t, "default", objects)
	}
}

// testUpgrades installs the chart, and tries the changes that Kubernetes would reject halfway or that would do harm.
func testUpgrades(t *testing.T, s shell) {
	upgrade := func(release string, overrides ...string) []string {
		return slices.Concat([]string{"upgrade", "--install", release, chart}, values(overrides...))
	}
	generations := func() string {
		return s.run(t, "kubectl", "get", "deployments,daemonsets", "--output=jsonpath={..generation}") +
			s.run(t, "kubectl", "get", "statefulsets", "--output=jsonpath={..template}")
	}
	if notes := s.run(t, "helm", upgrade("eggsfs")...); !strings.Contains(notes, "nodes.createCluster is false") {
		t.Errorf("the notes do not say why the nodes wait:\n%s", notes)
	}
	before := generations()
	s.run(t, "helm", upgrade("eggsfs", "nodes.replicas=5,nodes.createCluster=true")...)
	s.refuse(t, "nodes.replicas can't drop from 5 to 3", upgrade("eggsfs")...)
	s.run(t, "helm", upgrade("eggsfs", "nodes.replicas=4")...)
	s.run(t, "helm", upgrade("eggsfs")...)
	if after := generations(); after != before {
		t.Errorf("scaling would restart pods:\nbefore %s\n after %s", before, after)
	}

	const class, disk = "driver.storageClasses[0].name=eggsfs,driver.storageClasses[0].", "nodes.disks[0]."
	for _, c := range []struct{ values, message, remedy string }{
		{"nodes.data.size=1Ti", "can't change from data=:100Gi to data=:1Ti", "statefulset/eggsfs-node"},
		{disk + "name=a," + disk + "size=1Ti", "to data=:1Ti,disk-a=:1Ti", "statefulset/eggsfs-node"},
		{"driver.controller.dir=/other", "dir can't change from /kubernetes", "deployment/eggsfs-csi-controller"},
		{class + "parameters.files=write-once", "kubectl delete storageclass eggsfs", "storageclass/eggsfs"},
		{class + "reclaimPolicy=Retain", "kubectl delete storageclass eggsfs", "storageclass/eggsfs"},
	} {
		args := append(upgrade("eggsfs", c.values), "--reuse-values")
		s.refuse(t, c.message, args...)
		s.run(t, "kubectl", "delete", c.remedy)
		s.run(t, "helm", args...)
	}
	s.run(t, "helm", append(upgrade("eggsfs", "image.tag=new"), "--reuse-values")...)

	s.refuse(t, "the release default/eggsfs has the driver", upgrade("second")...)
	s.run(t, "helm", upgrade("second", "driver.enabled=false")...)
	s.run(t, "helm", "uninstall", "eggsfs")
	s.run(t, "kubectl", "create", "--filename="+s.write(t, "foreign.yaml",
		"apiVersion: storage.k8s.io/v1\nkind: StorageClass\nmetadata: {name: eggsfs}\nprovisioner: other"))
	s.refuse(t, "the StorageClass eggsfs belongs to other", upgrade("second", "driver.enabled=true")...)
	policy := "--output=jsonpath={.spec.persistentVolumeClaimRetentionPolicy.*}"
	if got := s.run(t, "kubectl", "get", "statefulset/eggsfs-second-node", policy); got != "Retain Retain" {
		t.Errorf("the retention policy of the nodes' claims is %q", got)
	}
}
