// Package charttest checks the Helm chart and the examples of its guides. It runs no pod and needs no root; package
// kubetest runs the chart. Most tests need only helm, and are part of make check. Those with the build tag kubernetes
// start a real API server on loopback, and make kubernetes-test runs them.
package charttest
