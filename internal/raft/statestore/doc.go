// Package statestore keeps the state machines of all groups of a node in one Pebble store.
//
// A Machine is what a group replicates. Its state is the keys that it writes through a Tx, and nothing else.
// Store.Group joins a machine to its keys. The result, a Group, is what hashicorp/raft applies
// entries to, and where it finds snapshots: the store itself is the snapshot, so none is ever written.
//
// The store has no log of its own. What was applied since its last flush is applied again from the Raft log
// after a crash; EntryLog is all that the package knows of that log.
//
// Sessions is the table by which a machine answers every request exactly once. Memory runs a machine without Raft,
// for tests.
//
// # Invariants
//
//   - S4 A group's effects, applied index, term and configuration are written at once,
//     in the order of the log.
//   - S6 A group's state is that of one index, or marked as being replaced.
//
// S1 to S3 and S5 are those of package raftlog.
//
// # Formats
//
// Integers are big-endian; CRC is CRC-32C. The store is a Pebble database of format FormatColumnarBlocks
// without a WAL. A key is group u16 | space u8 | rest:
//
//	space 0  one key without a rest. Its value: format u8 = 1 | applied index u64 | its term u64 |
//	         index of the configuration u64 | the configuration as raft.EncodeConfiguration has it
//	space 1  the machine's keys
//	space 2  one key without a rest, there while a snapshot is being loaded
//
// Beside it, in the directory install, is the file group-N while a snapshot of group N is installed,
// and group-N.new while it is received. Its format is that of the stream between nodes:
//
//	header   "EGGSSNP1" | group u16 | index u64 | term u64 | index of the configuration u64 |
//	         its length u32 | the configuration
//	pair     length of key u32 | length of value u32 | key | value, in order; as many as there are
//	end      u32 = 2^32-1 | number of pairs u64 | CRC u32 of all before
//
// The stream of a large snapshot is not stored. Its pairs go into Pebble tables install/tables-N-M.sst, which the store
// ingests; a start removes those that are left.
package statestore
