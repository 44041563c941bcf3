package charttest

import (
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"eggsfs/cmd/eggscsi/plugin"
)

func readObject(t *testing.T, file string) object {
	text, err := os.ReadFile(file)
	check(t, err)
	return parse(t, string(text))[0]
}

func TestLint(t *testing.T) {
	s := newShell(t)
	for _, overrides := range [][]string{nil, values(), values("testdata/all.yaml")} {
		s.run(t, "helm", append([]string{"lint", "--strict", chart, kubeVersion}, overrides...)...)
	}
}

// A misspelled key is rejected by name at every level of the values.
func TestUnknownKeys(t *testing.T) {
	s := newShell(t)
	var visit func(path string, o object)
	visit = func(path string, o object) {
		s.refuse(t, "misspelled", template("eggsfs", path+"misspelled=1")...)
		for key := range o {
			if inner := at[object](o, key); len(inner) > 0 && key != "requests" { // the API server checks those
				visit(path+key+".", inner)
			}
		}
	}
	visit("", readObject(t, chart+"/values.yaml"))
}

// Each invalid or inconsistent value is rejected with a message that names it.
func TestBadValues(t *testing.T) {
	const (
		class   = "driver.storageClasses[0].name=a,driver.storageClasses[0]."
		class2  = "driver.storageClasses[1]."
		disk    = "nodes.disks[0].name=a,nodes.disks[0].size=1Ti,"
		gateway = "gateway.enabled=true,"
	)
	s := newShell(t)
	for _, c := range [][2]string{
		{"nodes.replicas=0", "/nodes/replicas"},
		{"nodes.enabled=yes", "/nodes/enabled"},
		{"nodes.port=null", "missing property 'port'"},
		{"nodes.port=80", "/nodes/port"},
		{"nodes.data.size=100GB", "/nodes/data/size"},
		{"nodes.address=192.0.2.1:3447", "/nodes/address"},
		{"nodes.resources.limit.cpu=1", "'limit' not allowed"},
		{`nodes.podLabels.app\.kubernetes\.io/name=x`, "podLabels"},
		{disk + "nodes.disks[0].class=ssd", "/nodes/disks/0/class"},
		{"image.registry=https://registry.example", "/image/registry"},
		{"driver.kubeletDir=kubelet", "/driver/kubeletDir"},
		{"driver.kubeletDir=/" + strings.Repeat("x", 70), "/driver/kubeletDir"},
		{"driver.controller.dir=/", "/driver/controller/dir"},
		{"driver.mounter.cacheMax=much", "cacheMax"},
		{class + "parameters.quota=1", "quota"},
		{class + "parameters.mode=770", "/parameters/mode"}, // a number, which YAML may read as octal or decimal
		{class + "mountOptions={allow_suid}", "allow_suid"},

		{external + ",driver.enabled=false", "are all false"},
		{"image.registry=", "image.registry is required"},
		{"image.tag=", "image.tag is required"},
		{"driver.sidecars.registry=", "driver.sidecars.registry is required"},
		{"nodes.enabled=false", "cluster.addresses is required"},
		{"cluster.addresses={192.0.2.1}", "cluster.addresses names an external cluster"},
		{class + "default=true," + class2 + "name=a", "has the name a twice"},
		{class + "default=true," + class2 + "name=b," + class2 + "default=true", "several defaults: a, b"},
		{class + "default=true", "their own class a: set storageClass in nodes.data"},
		{disk + "nodes.disks[0].storageClass=eggsfs", "their own class eggsfs: set storageClass in nodes.disks"},
		{disk + "nodes.disks[1].name=a,nodes.disks[1].size=1Ti", "nodes.disks has the name a twice"},
		{"driver.controller.enabled=false,driver.snapshots.enabled=true", "driver.snapshots.enabled needs"},
		{"driver.mounter.resources.limits.memory=1Gi", "limits.memory is not allowed"},
		{"nodes.http.port=3447", "nodes.port and nodes.http.port must differ"},
		{"nodes.onePerHost=false", "would share the ports of a host"},
		{"nodes.extraArgs={--join=a}", "nodes.extraArgs has --join,"},
		{"prometheus.serviceMonitor=true", "needs nodes.http.expose=true"},
		{external + ",prometheus.serviceMonitor=true", "the driver has no metrics"},
		{gateway + "gateway.keySecret=", "gateway.keySecret is required"},
		{gateway + "gateway.keySecret=eggsfs-cluster-key", "names the Secret of the cluster key"},
		{gateway + "gateway.port=9001", "gateway.port and gateway.httpPort must differ"},
		{gateway + "gateway.hostNetwork=true,gateway.httpPort=5000", "both use the port 5000"},
		{gateway + "gateway.extraArgs={--dir=/a}", "gateway.extraArgs has --dir,"},
	} {
		s.refuse(t, c[1], template("eggsfs", c[0])...)
	}
}

// The schema accepts each mount option that the driver lists as supported.
func TestMountOptions(t *testing.T) {
	parse := func(option string) error {
		mount := &csi.VolumeCapability_MountVolume{MountFlags: []string{option}}
		_, err := plugin.ParseCapability(&csi.VolumeCapability{
			AccessType: &csi.VolumeCapability_Mount{Mount: mount},
			AccessMode: &csi.VolumeCapability_AccessMode{Mode: csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER},
		})
		return err
	}
	_, supported, _ := strings.Cut(parse("unknown").Error(), ": use ")
	options := strings.Split(supported, ", ")
	for i := range options {
		if parse(options[i]) != nil {
			options[i] += "=1"
		}
	}
	newShell(t).render(t, "driver.storageClasses[0].name=a",
		"driver.storageClasses[0].mountOptions={"+strings.Join(options, ",")+"}")
}

// A packaged chart has the rules of packaging/prometheus, and the nodes' job has a name that they match.
func TestRules(t *testing.T) {
	s := newShell(t)
	s.run(t, "helm", "package", chart, "--version=1.0.0", "--destination="+s.home)
	args := []string{"template", "x", s.path("eggsfs-1.0.0.tgz"), "-n", "y", kubeVersion}
	objects := parse(t, s.run(t, "helm", append(args,
		values("prometheus.rules=true,prometheus.serviceMonitor=true,nodes.http.expose=true")...)...))
	want := readObject(t, repository+"/packaging/prometheus/eggsfs.rules.yml")
	if got := at[object](find(t, objects, "PrometheusRule/eggsfs-x-rules"), "spec"); !reflect.DeepEqual(got, want) {
		t.Errorf("the rules differ:\n%s", format(t, got))
	}
	if got := format(t, find(t, objects, "ServiceMonitor/eggsfs-x-node")); !strings.Contains(got, ": eggsfs/y/x\n") {
		t.Errorf("the job is not eggsfs/y/x:\n%s", got)
	}
}

// Only the nodes and the controller get the cluster key, only the controller gets a token, and no change of the values
// or failed probe restarts a mounter.
func TestPrivileges(t *testing.T) {
	objects := newShell(t).render(t, "gateway.enabled=true")
	for _, o := range objects {
		spec := podSpec(o)
		if spec == nil {
			continue
		}
		controller := id(o) == "Deployment/eggsfs-csi-controller"
		hasKey := strings.Contains(format(t, spec), "eggsfs-cluster-key")
		if hasKey != (controller || id(o) == "StatefulSet/eggsfs-node") {
			t.Errorf("%s: has the cluster key: %v", id(o), hasKey)
		}
		if hasToken := spec["automountServiceAccountToken"] != false; hasToken != controller {
			t.Errorf("%s: has a token: %v", id(o), hasToken)
		}
	}
	text := format(t, find(t, objects, "DaemonSet/eggsfs-csi-mounter"))
	if !strings.Contains(text, "type: OnDelete") || strings.Contains(text, "livenessProbe") {
		t.Errorf("Kubernetes would restart the mounter:\n%s", text)
	}
}

// With another kubeletDir, nothing refers to the default.
func TestKubeletDir(t *testing.T) {
	if text := format(t, newShell(t).render(t, "driver.kubeletDir=/k")); strings.Contains(text, "/var/lib/kubelet") ||
		strings.Count(text, "--state-dir=/k/") != 2 || !strings.Contains(text, "--registration-dir=/k/") {
		t.Errorf("the driver uses the default directory:\n%s", text)
	}
}

// A copy of the chart's directory works alone. It had a symbolic link to the rules.
func TestCopy(t *testing.T) {
	s := newShell(t)
	check(t, os.CopyFS(s.path("copy"), os.DirFS(chart)))
	s.run(t, "helm", append([]string{"template", "x", s.path("copy"), kubeVersion},
		values("prometheus.rules=true")...)...)
}

// Argo CD deletes claims that have its tracking label, which they inherit from the selector, unless they are annotated.
func TestClaimsOutliveRelease(t *testing.T) {
	nodes := find(t, newShell(t).render(t, "testdata/all.yaml"), "StatefulSet/eggsfs-node")
	if selector := format(t, at[object](nodes, "spec", "selector")); strings.Contains(selector, "kubernetes.io") {
		t.Errorf("the claims get the labels of\n%s", selector)
	}
	claims := format(t, at[[]any](nodes, "spec", "volumeClaimTemplates"))
	if strings.Count(claims, "argocd.argoproj.io/sync-options: Prune=false,Delete=false") != 3 {
		t.Errorf("not all three claims are protected:\n%s", claims)
	}
}

// The nodes are protected from evictions and preemption, also with the values of release 0.3, which lack the new keys.
func TestNodeProtection(t *testing.T) {
	const released = "nodes.readiness=null,nodes.createPriorityClass=null"
	s := newShell(t)
	for _, c := range []struct {
		values, text string
		present      bool
	}{
		{released, "/readyz?redundant", true},
		{released, "priorityClassName: eggsfs-node.default", true},
		{"nodes.readiness=node", "redundant", false},
		{"nodes.createPriorityClass=false", ": eggsfs-node.default", false},
		{"nodes.priorityClassName=mine", ": eggsfs-node.default", false},
		{"nodes.replicas=3", "maxUnavailable: 1", true},
		{"nodes.replicas=2", "maxUnavailable: 0", true},
		{"", "resource: requests.memory", true},
		{"nodes.resources.limits.memory=8Gi", "resource: requests.memory", false},
		{"nodes.resources=null", "EGGS_MEMORY_TARGET", false},
	} {
		if strings.Contains(format(t, s.render(t, "driver.enabled=false", c.values)), c.text) != c.present {
			t.Errorf("with %q: want %q to be present: %v", c.values, c.text, c.present)
		}
	}
}

// The defaults were refused on Kubernetes 1.37. 1.29 has no admission policies.
func TestKubernetesVersions(t *testing.T) {
	s := newShell(t)
	for version, hasPolicy := range map[string]bool{"1.29.9": false, "1.37.0": true, "v1.38.1-vendor.2": true} {
		text := s.run(t, "helm", append(template("eggsfs", ""), "--kube-version="+version)...)
		if strings.Contains(text, "ValidatingAdmissionPolicy") != hasPolicy {
			t.Errorf("on %s: want a policy: %t", version, hasPolicy)
		}
	}
}
