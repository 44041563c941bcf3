// Package storecopy keeps a copy of a directory tree in an object store, verifies it, and restores it. It prints
// nothing, and speaks no store's protocol: see package objects. Its memory grows only with the manifest's index.
//
// # The store
//
//	copy.json       the Record, which is the only state. Format 1 has no manifest; format 2 is written
//	spare.json      the same, written first. It counts if copy.json is truncated or absent
//	manifest/       see package manifest
//	tree/           an object for each file and symlink, under its path
//	other/          the objects whose paths cannot be keys. A passing error leaves none here (putByHash)
//	next/           during a run: the objects that will replace some in tree/
//	held/           former objects, among which may be the last copy of a file that has failed (held.go)
//	exceptions.txt  the manifest's problems, for people
//	damaged.txt     the keys that Verify has rejected, for the next resync and the status (markers.go)
//
// # A run
//
// No step changes an object that the record's manifest needs. So whenever a run is killed, the store restores to
// exactly the record's snapshot.
//
//  1. Create a snapshot, compare it with the base by treesync.Diff, and refuse if in doubt (history.go, plan.go).
//  2. Record the snapshot as pending, and hold it.
//  3. Upload the new content in the order of its paths, and the changed parts of the manifest (upload.go). Record a
//     checkpoint now and then. A file that fails keeps its last copy, and the next run tries it again (rescue.go).
//  4. Record the new manifest, with the snapshot as the base. This is the commit.
//  5. Delete what only the former manifest has, and move next/ into tree/ (cleanup.go).
//  6. Record the copy as complete, and remove the former manifest and base.
//
// An interrupted run is finished first: a newer snapshot would not show which files were uploaded and have vanished
// since. One that fails again without progress gives way to a newer one (supersede.go).
//
// A resync uses no base. It compares each file with its object (compare.go), and deletes the objects that the
// manifest lacks. It tries the paths of the files in other/ again. A store of format 1 gets its manifest by a
// resync with its own snapshot.
package storecopy
