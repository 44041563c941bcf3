// Package raftgroup runs hashicorp/raft groups, those of the shards and of the CDC. It makes 257 of them cheap on a
// small machine.
//
// A Host is one node's part. It holds a Group, which is a replica, for each group that the node is a member of. All of
// them share one log file (package raftlog), one state store (package statestore) and one connection in each direction
// to each peer. A caller gives each group a statestore.Machine, proposes entries to the Group that leads, and
// reads its state linearizably. Peers tell each other which groups they lead.
//
// The package does not keep the members of the groups: package cdc does. It does not decide which nodes are alive for
// others: package gossip does, and its view is a hint here. It forwards nothing: a node that does not lead answers
// NotLeader.
//
// # Order of use
//
// Open, then AddAll, and only then accept connections for Serve, then SetMesh. The first node of a cluster calls
// BootstrapAll once. To stop: Handover, after which no request is in flight, then Close.
//
// # Invariants
//
//   - R1 What Propose answered without an error survives the loss of any minority of
//     the group's voters, and is in every Read that began afterwards, on any node.
//   - R2 What Propose refused with any Kind but Indeterminate is in no log and never
//     will be.
//   - R3 Read decides nothing by a clock: a majority of the latest configuration's voters
//     confirms the term after the commit index was recorded. See Group.Read.
//   - R4 A node's term in a group never falls: everything that reaches raft
//     from outside, heartbeats included, goes through one queue in order.
//   - R5 A replica without state never stands for election.
//   - R6 A leader is deposed only when a majority of its group's voters report its node
//     down, or when it hands over or vacates the group itself, or by raft's own rules.
//   - R7 Requests of one peer for one group reach raft in the order in which they were sent.
//
// # Replication
//
// The leader sends a new entry to its followers before it writes it, so that all of them write at the same time. Raft
// itself sends what the leader has written; see leaderLog. What is committed is on the disks of a majority.
// Followers of a shard learn what is committed, and apply it, in batches; see lazyCommit.
//
// A member that was away gets the entries that it missed, from the archive if the log was truncated; see archiver. One
// that lacks too much gets the state as a snapshot; see sendSnapshot.
//
// # Failover
//
// Raft's own timers are long (Timers.Raft), and only a safety net: an idle group costs as much as its members talk.
// Nodes ping each other instead. A node reports another one down at once when its connection broke and redialling is
// refused, and otherwise after Timers.Silent without a sign of life. The reports travel with the pings.
//
// When a majority of a group's voters reports its leader down, one of them stands for election without asking whether
// there is still a leader (raft's TimeoutNow, given to itself). The group's number decides which one, so that the
// survivors share the load; see failover. A start, when no leader is known, follows the same rule. A node that falls
// silent repeatedly gets its leaderships back later each time; see flaps.
//
// A leader must also apply entries. While its state store can't write, a node gives its leaderships away. The node ends
// (Config.Fatal) when that lasts, when a group that it leads applies nothing of what is committed although the log
// works, or when the store is damaged.
//
// A leader that hears from no majority for Timers.Silent answers Unavailable. A process that was stopped and continues
// may still believe that it leads. It can commit nothing, since followers are in a later term, and it confirms no read.
//
// Leaderships go back to the preferred node (see Host.Prefer) when it has been in contact for Timers.Stabilize and has
// caught up. A transfer pauses new proposals, waits for those in flight, lets the target catch up, and has it stand
// for election. So no proposal ends Indeterminate.
//
// A node whose link is much slower than those of the others comes after them in each order, and moves its leaderships
// to them; see slow_link.go.
//
// # A stalled log
//
// Raft's goroutine blocks in a write while its heartbeats go on, so raft can neither step down nor transfer. A node
// whose sync has taken Timers.Silent says so in its pings. Its peers then probe their own logs, and report how long an
// election would take them; see logReport. When the stall has lasted longer than that for a majority of a group's
// voters, the node vacates the group: it announces that the group has no leader, and the others elect one as at a
// start. When it hears of the successor, it fails the requests that wait, and their clients go there. If the stall ends
// without a successor, it announces itself again. R1 to R3 depend on none of this.
//
// The node takes no leaderships until its log has worked for stallQuarantine. No stall ends the process.
//
// # Stopped replicas
//
// With Config.Bugs, a panic in Machine.Apply stops that replica, and nothing of its batch is written. So does an entry
// that stays in the machine for LongStall, outside the store. The replica then neither leads, votes nor stores entries:
// for its peers it does not exist. No entry is skipped and nothing is recorded, so the next start tries again, and a
// corrected program continues. It stays among Host.Groups, since a voter without a replica would be replaced.
//
// # Connections
//
// A node dials the members of its groups and the nodes that SetMesh names: its requests go out on that connection,
// answers come back on it, and the table of leaders goes both ways. It answers other nodes, but neither dials nor pings
// them. Those learn all leaders by subscribing at a relay. Snapshots have connections of their own. Integers are
// little-endian. A frame is
//
//	u32 length of all that follows it   u32 CRC-32C of all that follows it
//	u8 kind   u8 zero   u16 group   u64 id   body
//
// and at most 4 MiB. "sized" is a u32 and so many bytes. The first frame of the node that dialled
// is hello, the answer welcome; a refusal says why and ends the connection. What is
// not of this cluster or not meant for this node is refused there; what is malformed later
// ends the connection with a line in the log.
//
//	1 hello, 2 welcome  u16 newest version spoken, u8 whether for a snapshot, u64 cluster,
//	          u64 from, u64 to, u64 incarnation, sized refusal
//	3 table   u8 whole, u64 incarnation, u64 version, u16 count, of each row u16 group,
//	          u64 leader (0: the sender leads no more), u64 term; no answer
//	4 ping    u64 incarnation, u64 version, u8 bits (1 draining, 2 send your table first, 4 relay,
//	          8 the receiver is far, or in the answer the sender is slow, the upper four a logReport),
//	          u16 count, u64 of each node that the sender reports down; the answer has the
//	          same form
//	5 heartbeats
//	          u16 count, of each heartbeat u16 group, u64 id, u64 term; each is
//	          answered by itself, as an append
//	6 append  u64 term, u64 previous index, u64 its term, u64 commit, u32 count, of each
//	          entry u64 term, u8 type, i64 ns, sized data, sized extensions; entry i has
//	          the index previous + 1 + i; the answer: u64 term, u64 last index,
//	          u8 success, u8 no back-off
//	7 vote, 8 pre-vote  u64 term, u64 last index, u64 last term, u8 transfer; the
//	          answer: u64 term, u8 granted
//	9 timeout-now  no body, no body in the answer
//	10 term check
//	          u16 count, of each u16 group, u64 term; the answer: of each a byte, 1 if
//	          the group is in that term here
//	11 snapshot  u64 term, u64 last index, u64 its term, u64 configuration index, u64 size,
//	          u8 version, sized configuration; then size bytes; the answer as of a vote
//	12 done   the answer to the request with that id
//	13 failed its failure, as text
//	14 large snapshot
//	          as a snapshot, with size 0; then the stream up to its own end. Since version 10
//	15 relay  u8 whether the sender is isolated, u16 count, u64 of each node that is down, then
//	          count and rows as in a table; only to a node whose pings ask for it; no answer
package raftgroup
