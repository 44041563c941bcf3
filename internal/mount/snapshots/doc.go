// Package snapshots gives a mount the named snapshots that contain a directory. It knows no kernel and no past times.
//
// A snapshot never changes, so its entries, attributes and pages can be cached. Three things cannot:
//
//   - What a name in .snapshot means. Find asks the coordinator each time, with one request if no snapshot has been
//     created or removed since. So a new snapshot is visible at once, and a reused name never leads to the old one.
//   - Who may enter there. DIR/.snapshot/NAME skips the directories that were above DIR in the snapshot, and the kernel
//     cannot check them. Find does (access.go).
//   - Whether the snapshot still exists, for programs that are inside it already. The mount polls the coordinator while
//     the kernel may have anything cached (watch.go). Until it notices a removal, answers are still complete: the
//     client fails with Kind Stale rather than omit anything.
package snapshots
