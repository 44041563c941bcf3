// Package placer changes where the cluster keeps its replicas and blocks. It runs on the coordinator's leader.
//
// [Run] executes the replica plan of package placement. It records each decision in the facts before it acts, so the
// next leader can continue (ADR 7), and audits the groups against those records. [WatchDisks] marks disks that no
// node serves as absent, drains those that stay read-only, and undoes both. [Problems] and [DownProblems] explain in
// the status what either is waiting for.
//
// The package neither plans (see package placement) nor copies blocks (see package repair). A node decides for itself
// whether it may delete a replica, with [CheckUnrecorded] and [CheckRemoved].
package placer
