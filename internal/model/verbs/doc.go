// Package verbs is the table of requests. It has a row for each verb of a shard (shard_rows.go), and for each operation
// of the coordinator (operation_rows.go). A row says from which protocol on the request exists, what it changes, and
// whether it is refused for lack of space, over a volume's limit or in the replica of a mirror.
//
// No column has a default. Rows list their cells by position, so a row that lacks one does not compile.
// TestRowsAreComplete fails for a missing row or an empty cell.
//
// Apply reads the table. So a cell must keep its result for all released protocols, or replicas diverge.
//
// The package executes no request, and knows no roles: package authz has those. See "Adding a request" in
// docs/internals/metadata.md.
package verbs
