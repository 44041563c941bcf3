// Package loss tells whether the content of files still exists. Their metadata does not prove that: sizes and checksums
// stay the same when blocks are lost.
//
// There are two levels of evidence. The cluster knows that a file is lost once its disks have confirmed the damage, or
// are gone: see package safety. That costs a query for each file, and none if no shard has a lost file. A probe also
// finds what nobody has noticed yet, and reads one page of enough blocks of each span. Damage within a block is left to
// the scrubber.
//
// The package repairs nothing.
package loss
