// Package kubetest tests the Helm chart and the CSI driver under a real Kubernetes. Its tests have the build tag
// kubernetes, and make kubernetes-test runs them.
//
// The test program runs three times:
//
//  1. On the host it creates cgroups, waits for the sandbox, and then checks that the host is unchanged.
//  2. As process 1 of new namespaces it builds the sandbox's file system, and becomes a shell that reaps orphans.
//     When that exits, the kernel ends every process of the sandbox.
//  3. In the sandbox it starts Kubernetes, installs the chart, and runs the scenarios.
//
// The sandbox has a root directory of its own, which hides the inherited mounts. It sees the host's programs and the
// repository read-only, and its network has no route to the outside.
//
// # Running the tests
//
// `make kubernetes-test` runs etcd, the control plane, a kubelet, containerd, CoreDNS and the CSI sidecars in a
// sandbox, with RBAC and Node authorization. It installs the chart with helm, and runs the scenarios. Before that it
// checks the chart against an API server of its own (cmd/eggscsi/charttest), unless PART is set. It takes about 25
// minutes on two busy cores, and needs root, cgroup v1 and about 4 GiB of memory. All logs remain in
// run/kubernetes/root/var/log.
//
//   - PART=use/snapshots runs one scenario, or one of the groups use, disrupt and end. PART=none only installs the
//     chart.
//   - KEEP=1 keeps the sandbox until Ctrl-C.
//   - KUBE_TOOLS=DIR holds the tools, by default in bin/kubernetes. The first run unpacks Debian's packages, gets
//     Kubernetes and CoreDNS from conda-forge with micromamba, and builds the sidecars and release 0.3.
//   - KUBE_PREFIX=DIR uses the etcd, helm, Kubernetes and CoreDNS in DIR/bin instead of downloading them.
//
// Afterwards the target compares the host's mounts, cgroups and sysctls with those before; it ignores FUSE mounts and
// temporary mounts of other tests. If the host refuses a step, the target stops and names it. It starts only while no
// EggsFS mount is live, because its mount namespace would keep that mount busy.
//
// For manual trials, keep a sandbox and enter it from a second terminal:
//
//	make kubernetes-test PART=none KEEP=1
//	run/kubernetes/enter                          # a shell with kubectl, helm and eggs, in the read-only repository
//	run/kubernetes/enter kubectl apply -f - <pod.yaml
//	run/kubernetes/enter /opt/kubetest -test.v -test.run /use/snapshots
//
// The release and its namespace are called eggsfs, and localhost/busybox:1 is an image for pods. Nothing can be pulled.
// There is no kube-proxy, so use the addresses of pods instead of those of Services.
package kubetest
