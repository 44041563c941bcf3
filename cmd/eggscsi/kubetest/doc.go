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
package kubetest
