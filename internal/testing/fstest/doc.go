// Package fstest is a file system in memory, and the contract of client.API as a test suite.
//
// Memory implements client.API without a cluster, with all that a user can see. A file is written once, and appears
// whole at Close. A replaced or deleted file becomes a version, and stays readable by its id. An exclusive create
// reserves its name. A directory can replace only an empty directory. Memory.Client returns a second user of the same
// tree. It is the reference model of the client's model tests. It cannot be mounted: tests of a mount use
// package memcluster.
//
// Suite runs the contract. It runs on Memory and on the real client.
//
// Memory is not durable. It has no spans, no blocks, no sessions and no failover.
//
// Invariants: a name points to an inode that exists; the entries of a directory are sorted by cursor, then by name;
// the times of changes strictly increase.
package fstest
