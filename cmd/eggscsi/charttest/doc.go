// Package charttest checks the Helm chart and the examples of its guides against a real API server, which it starts on
// loopback. It runs no pod and needs no root; package kubetest runs the chart. Its tests have the build tag kubernetes,
// and make kubernetes-test runs them.
package charttest
