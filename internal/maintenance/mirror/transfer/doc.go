// Package transfer writes the content of a mirror's files, for treesync.Apply. It reads from the source only what the
// replica's base snapshot does not have. For each file it takes the first way that applies:
//
//  1. The base has a copy of the same inode, perhaps at another path. The new file shares its spans.
//  2. The base has a copy of a relative, such as the previous version, or this round has written one. Ranges that have
//     the same holder and offset in both at the source are unchanged. Package share chooses the replica's spans to
//     share among them. The other unchanged bytes are read from that copy, so neither different span borders nor
//     merging short extents costs a transfer.
//  3. The file is transferred, except for its holes.
//
// In the last two, it begins with what an interrupted attempt has left (partial.go).
//
// A file is returned only if its CRC equals the source's. If the base turns out to be wrong or unreadable, the file is
// transferred whole.
//
// Equal CRCs prove nothing, since all files that end with their own CRC have the same one. So they only confirm what
// inode ids and extents say. The exception is a resync, which has no base, and compares size, mtime and CRC.
// It also probes the blocks, so that it replaces the files that the replica has lost.
package transfer
