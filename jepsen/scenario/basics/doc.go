// Package basics tests the ordinary use of the real binaries: trees, quotas, snapshots, `eggs dev`, and the check of
// an existing cluster.
package basics
