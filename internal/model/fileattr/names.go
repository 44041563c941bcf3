package fileattr

import "strings"

// The reserved names of entries. Shards and package client accept them like any other.
const (
	// SnapshotDir is the name under which a mount shows the past of a directory that has no such entry.
	SnapshotDir = ".snapshot"
	// PartialSuffix follows a time in SnapshotDir to list what remains of it, although old versions have expired.
	PartialSuffix = ",partial"
	// GatewayDir is where an S3 gateway keeps uploads, accounts and settings. The names of its temporary files begin
	// with it.
	GatewayDir = ".eggss3"
)

// Secret is the extended attribute of a file whose content shards refuse to reader keys. Its value does not matter. It
// is not hidden, so new versions and exact copies of the file keep it, whichever release writes them.
const Secret = "user.eggsfs.secret"

// BelongsToGateway reports whether a path is, or is below, an entry that restores and mirrors leave to the S3 gateway.
func BelongsToGateway(path string) bool {
	return strings.HasPrefix(path, GatewayDir) || strings.Contains(path, "/"+GatewayDir)
}
