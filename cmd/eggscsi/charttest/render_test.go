package charttest

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// object is a Kubernetes object, or a part of one.
type object = map[string]any

// at returns the value at a path of keys, or the zero value.
func at[T any](v any, path ...string) T {
	for _, key := range path {
		o, _ := v.(object)
		v = o[key]
	}
	result, _ := v.(T)
	return result
}

func parse(t *testing.T, text string) (objects []object) {
	t.Helper()
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; { // it rejects duplicate keys
		var o object
		if err := decoder.Decode(&o); errors.Is(err, io.EOF) {
			return objects
		} else if check(t, err); o != nil {
			objects = append(objects, o)
		}
	}
}

func format(t *testing.T, v any) string {
	text, err := yaml.Marshal(v)
	check(t, err)
	return "---\n" + string(text)
}

// values returns the arguments of helm for the required values, and for files and assignments that override them.
func values(overrides ...string) []string {
	args := []string{"--values=testdata/required.yaml"}
	for _, o := range overrides {
		if strings.HasSuffix(o, ".yaml") {
			args = append(args, "--values="+o)
		} else if o != "" {
			args = append(args, "--set="+o)
		}
	}
	return args
}

// kubeVersion replaces the default, which depends on the release of Helm.
const kubeVersion = "--kube-version=1.34.0"

func template(release string, overrides ...string) []string {
	return append([]string{"template", release, chart, "--namespace=default", kubeVersion}, values(overrides...)...)
}

func (s shell) render(t *testing.T, overrides ...string) []object {
	t.Helper()
	return parse(t, s.run(t, "helm", template("eggsfs", overrides...)...))
}

// id returns KIND/NAME.
func id(o object) string { return at[string](o, "kind") + "/" + at[string](o, "metadata", "name") }

func find(t *testing.T, objects []object, want string) object {
	t.Helper()
	i := slices.IndexFunc(objects, func(o object) bool { return id(o) == want })
	if i < 0 {
		t.Fatalf("%s is missing", want)
	}
	return objects[i]
}

func podSpec(workload object) object { return at[object](workload, "spec", "template", "spec") }

// setting is one choice for a part of the chart, with the objects that it adds.
type setting struct{ values, objects string }

const (
	hostObjects       = "CSIDriver/eggsfs.csi DaemonSet/eggsfs-csi-node DaemonSet/eggsfs-csi-mounter "
	controllerObjects = hostObjects + "Deployment/eggsfs-csi-controller ServiceAccount/eggsfs-csi-controller " +
		"Role/eggsfs-csi-controller RoleBinding/eggsfs-csi-controller ClusterRole/eggsfs-csi-controller " +
		"ClusterRoleBinding/eggsfs-csi-controller StorageClass/eggsfs "
	nodeObjects = "ConfigMap/eggsfs-node Service/eggsfs-node StatefulSet/eggsfs-node " +
		"PodDisruptionBudget/eggsfs-node PriorityClass/eggsfs-node.default " +
		"ValidatingAdmissionPolicy/eggsfs-node.default ValidatingAdmissionPolicyBinding/eggsfs-node.default "
	gatewayObjects = "Service/eggsfs-gateway Deployment/eggsfs-gateway PodDisruptionBudget/eggsfs-gateway "

	external = "nodes.enabled=false,cluster.addresses={192.0.2.1,[2001:db8::1]:4000}"
)

var (
	nodeSettings = []setting{
		{external, ""},
		{"", nodeObjects},
	}
	gatewaySettings = []setting{
		{},
		{"gateway.enabled=true", gatewayObjects},
	}
	driverSettings = []setting{
		{"driver.enabled=false", ""},
		{"driver.controller.enabled=false", hostObjects},
		{"", controllerObjects},
		{"driver.snapshots.enabled=true", controllerObjects + "VolumeSnapshotClass/eggsfs "},
	}
)

// combinations returns every valid combination of the parts, with and without Prometheus.
func combinations() (all []setting) {
	for _, n := range nodeSettings {
		for _, g := range gatewaySettings {
			for _, d := range driverSettings {
				plain := setting{n.values + " " + g.values + " " + d.values, n.objects + g.objects + d.objects}
				if plain.objects == "" {
					continue
				}
				monitored := plain
				monitored.values += " prometheus.rules=true"
				monitored.objects += "PrometheusRule/eggsfs-rules "
				if n.objects != "" {
					monitored.values += " prometheus.serviceMonitor=true,nodes.http.expose=true"
					monitored.objects += "ServiceMonitor/eggsfs-node "
				}
				if g.objects != "" {
					monitored.values += " prometheus.serviceMonitor=true"
					monitored.objects += "ServiceMonitor/eggsfs-s3-metrics Service/eggsfs-s3-metrics "
				}
				all = append(all, plain, monitored)
			}
		}
	}
	return append(all,
		setting{
			"nodes.hostNetwork=false,nodes.onePerHost=false,nodes.replicas=1",
			nodeObjects + controllerObjects + "NetworkPolicy/eggsfs-node",
		},
		setting{
			"nodes.resources=null,nodes.disks=null,driver.tolerations=null,driver.storageClasses=null " +
				"driver.sidecars.resizer.extraArgs=null,driver.mounter.resources=null",
			nodeObjects + strings.Replace(controllerObjects, "StorageClass/eggsfs", "", 1),
		})
}

// renderAll returns the distinct objects of all combinations, and of the extreme values and names.
func (s shell) renderAll(t *testing.T) (distinct []object) {
	var all []object
	for _, c := range combinations() {
		objects := s.render(t, strings.Fields(c.values)...)
		var got []string
		for _, o := range objects {
			got = append(got, id(o))
		}
		slices.Sort(got)
		if want := slices.Sorted(strings.FieldsSeq(c.objects)); !slices.Equal(got, want) {
			t.Errorf("with %s:\n got %v\nwant %v", c.values, got, want)
		}
		all = append(all, objects...)
	}
	for _, release := range []string{"eggsfs", "123", "a.b", strings.Repeat("x", 53)} {
		all = append(all, parse(t, s.run(t, "helm", template(release, "testdata/all.yaml")...))...)
	}
	seen := map[string]bool{}
	return slices.DeleteFunc(all, func(o object) bool {
		text := format(t, o)
		defer func() { seen[text] = true }()
		return seen[text]
	})
}

// Each combination of the chart's parts has the expected objects.
func TestCombinations(t *testing.T) { newShell(t).renderAll(t) }
