package retention

import (
	"math"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// UntilDeleted is the snapshot policy of a versioned bucket: an old version stays until a client deletes it. It is an
// ordinary tag with a reserved value, so collectors of every release obey it. It is stored, and must not change.
var UntilDeleted = eggs.SnapshotPolicy{KeepFor: 100 * 365 * 24 * time.Hour, KeepVersions: math.MaxInt32}

// UntilDeletedName is how commands spell UntilDeleted.
const UntilDeletedName = "until-deleted"

// DeletableAfter is how long UntilDeleted protects an old version from clients. It is the default retention, so a
// stolen S3 key can destroy nothing that a directory without a policy would have.
const DeletableAfter = 24 * time.Hour

// IsDeletable reports whether UntilDeleted lets clients delete a version that was replaced or removed at ended.
func IsDeletable(ended, now eggs.Time) bool { return now-ended >= eggs.Time(DeletableAfter) }

// BudgetCanShorten reports whether a snapshot policy retains anything that a budget for old versions may erase.
func BudgetCanShorten(p eggs.SnapshotPolicy) bool {
	return p != UntilDeleted && p != eggs.SnapshotPolicy{}
}

// Tags returns the tags that set a snapshot policy.
func Tags(p eggs.SnapshotPolicy) *wire.Policies {
	return &wire.Policies{Snapshot: &wire.SnapshotPolicy{KeepForNs: int64(p.KeepFor), KeepVersions: p.KeepVersions}}
}
