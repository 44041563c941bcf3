// Package mirror keeps a volume of one cluster equal to a tree of another. It is an ordinary user of two clients, and
// prints nothing. All its state is in snapshots and in the replica's wire.Mirror, so it can be killed at any time.
//
// # A round
//
//  1. Check that both sides are the same directories of the same clusters, and have the base.
//  2. Create the source's snapshot mirror-PAIR-ROUND, and compare it with the base.
//  3. If that removes most of the tree, keep the replica's tree in a snapshot that expires.
//  4. Record the round. From here on the replica's tree may differ from the base.
//  5. Apply the difference, and create the replica's snapshot of the same name.
//  6. Record the round as the base. This is the commit.
//  7. Remove the pair's other snapshots on both sides.
//
// A round that is recorded is resumed at step 5. If its source snapshot is gone, the base is restored first. A snapshot
// that was never recorded is found by its name: PAIR is a hash of both clusters and both roots, in either order. A
// restored cluster has a new id, so the names in the record also show that the replica is from a backup.
//
// # Whose snapshots count
//
// Any key can take a name that is free. So the record also has the time of each of the source's snapshots, and the
// epoch of the replica's. The first round after Follow has no such record. It takes the newest round that both sides
// have for its base, after it has compared the two snapshots as Verify does.
//
// A writer that is fenced can still remove snapshots of the source. It removes only those that it has listed before a
// successful update of the record, and that this record does not name. No later writer can use one of them.
//
// # Files that cannot be read
//
// A file that the source cannot read keeps its old copy. Its path is recorded with the commit, and the next round
// treats it as modified. So it does with the files that the replica has lost (lost.go).
//
// # Rounds that fail
//
// After a failure other than an outage, the next attempt takes a new snapshot of the source (supersede.go).
package mirror
