// Package raftshard is one of the 256 metadata shards: the directories, files
// and spans whose ids hash to its ShardID.
//
// A shard is a deterministic state machine on a raft group. A change passes
// through two halves:
//
//	prepare  on the leader only; reads the clock, the disks known to gossip and the
//	         cluster's key, and writes what it saw into the entry
//	apply    on every replica; reads only the entry and the database
//
// so replicas that applied the same entries hold the same bytes. Prepare decides the time, the disks of new blocks, and
// which cookies and proofs are wrong. MACs are made when an answer is sent, so neither log nor state has one.
//
// A shard knows nothing of other shards. Whatever changes two directories, even two of this shard, belongs to package
// cdc. A shard does not know which nodes are alive. It stores policies and does not interpret them.
//
// # A request
//
// A request is a list of verbs, which are applied all or none in one entry. The entry's time is max(leader's clock,
// last time + 1 ns), and each verb takes the next nanosecond. A Rename takes two, and so does a CreateEdge that ends
// another name. So two edges of a directory never have the same time, except for those of an exchange, which begin
// together.
//
// A client's request has a session and a sequence. Its answer, or its error, is remembered until the client says that
// it has it. A step of the CDC has a fence (transaction, step). Its answer is remembered until the CDC says that no
// transaction that old is unfinished. So a repeated request gets the first answer and has no effect. BadSession,
// Stale, Busy and Unavailable are not remembered, because nothing was executed.
//
// A refused verb undoes the whole request. With the refusal of a CDC verb, results has one EdgeSeen: what the name
// pointed to. Since version 9 a step may have several verbs, of which a later one may refer to the edge that an earlier
// one has locked.
//
// # Files
//
// A file's name says where its code runs:
//
//	apply*.go    on every replica, for each entry. apply.go runs it, and the others have a subject each
//	prepare*.go  on the leader, before an entry is proposed
//	leader_*.go  on the leader: leases, recalls, evictions, and whatever else it keeps in memory for one term
//	query*.go    on the leader, for reads
//	record_*.go  in all of those: records that they share. request.go has the limits that they share
//	check*.go    on any copy of a state: the invariants
//
// formats.go has the keys, records.proto the values, and shard.go takes the requests. old_data.go has both halves of
// each migration. The remaining files read or edit a whole state, for backups, checks and salvage.
//
// # What ends when
//
// A session ends an hour after its last request, with its leases and its reservations. A file under construction
// expires two hours after its last change, and from then on only the collector changes it. A mount's checkpoint
// is then archived as an unfinished version, and since version 26 waits for its writer while that exists
// (apply_checkpoint.go). Since version 27 that happens within minutes if its writer is silent.
// All these times are the group's.
//
// The last span of a file is CLEAN, DIRTY (it has blocks, and no proof yet that they are written) or CONDEMNED (its
// blocks are being erased). A CONDEMNED span can only be removed. The mark H of an erase certificate is the lowest
// block id in any DIRTY span or block lease, or the next id when there is none: a block below it will never be written
// again.
//
// Since version 23 a span can be removed before an absent disk has erased its block. The shard then keeps a record of
// that block until the disk proves the erasure, or is retired (apply_deferred_erases.go, docs/adr/0070).
//
// A block lease has block ids and disks for spans whose content is not known yet (apply_block_lease.go, docs/adr/0036).
// It ends with its last slot, when its session returns it, or by the collector after two minutes. A restore drops it.
//
// A snapshot edge is removed only if it is still what the caller says. If that leaves two deletion markers in a row,
// the later one is removed too.
//
// # Registrations
//
// A client registers in a directory before it writes or locks there (docs/adr/0032). apply_registrations.go and
// apply_locks.go have the verbs and the fence, and record_registrations.go reads the records. Apply refuses with Locked
// what needs a recall. The leader then finds the registrations in the way (leader_obstacles.go), and recalls or evicts
// them (leader_eviction.go). What it knows about heartbeats is in memory, for one term (leader_liveness.go).
//
// Since version 20 a registration also has write leases (record_write_leases.go, docs/adr/0059). A request for rights
// that conflicts stays in its lease's record, and a link moves the leases of its file to the new version
// (apply_write_leases.go). The leader sends the recalls (leader_write_lease_recalls.go).
//
// # Snapshots
//
// A snapshot of a directory at a time has, for each name, the newest edge that is not younger, unless that is a
// deletion marker (query_at.go). The collector removes a name's oldest edges first. So a snapshot view may lose
// names, but never shows those of another time. An edge that does not own its target says nothing about the target's
// present state: it has moved, was undeleted, or is a removed directory.
//
// Since version 32 a directory records the latest end of a version that has expired, and since version 33 the intervals
// of its expired and its purged versions instead (apply_expired.go, docs/adr/0085).
// The listing of a time has that, and the time since which the shard records it.
//
// A removed directory knows the edge by which it was removed, and inherits policies from the directory that has this
// edge, removed or not. The collector keeps the edge as long as the directory is there, so that what is kept can be
// found: see docs/adr/0017.
//
// Since version 19 an inode records the last change that may have let more users reach it (apply_access_change.go,
// docs/adr/0058), and the snapshot edge of a Rename has the new name. A rename also advances the ctime of a file of
// this shard (apply_rename_ctime.go). Since version 27 an inode also keeps what it allowed before such changes.
//
// Since version 11 an edge may have an origin and an object lock, and single edges can be deleted (apply_versions.go,
// apply_object_lock.go, docs/adr/0046). Several deletion markers may then follow each other. Since version 30 a version
// that is erased out of order keeps its edge, which then owns nothing (apply_erased.go).
//
// # Shared spans
//
// Since version 12 a file may have extents, which refer to whole spans of other files of the shard (record_extents.go,
// apply_share.go, docs/adr/0047). GetSpans resolves them, and the verbs of repair follow them to the holder. A file
// that is deleted while extents refer to it stays linked, as a nameless file, until the last of them is dropped. A file
// drops its own extents when no one can read it any more. Since version 13 RewriteSpan only adds parity to a shared
// span, unless its caller has seen all files that refer to the holder (apply_rewrite.go).
//
// # Hard links
//
// Since version 14 a file may have several names (docs/adr/0048). It is then the only entry of an anchor: a directory
// without an owner, in the file's shard (apply_anchor.go). Its versions and locks are those of that entry. Each
// name owns a stub, a file record without content in the anchor's shard, and its edge names the anchor (apply_link.go).
// The anchor counts its stubs. When the last one is dropped, the entry is unlinked and the anchor is a removed
// directory.
//
// Stat of a stub returns the current version, which is how clients that know nothing of links read them. Nothing else
// serves content or changes attributes under a stub's id.
//
// A verb that removes or replaces a link lists it as ended (apply_link_end.go). DropLink then subtracts it from the
// count and freezes its stub into an ordinary file, which shares the spans of the current version. So the directory
// retains and restores a removed link like any file. Queries of a past time return the version of that time
// (query_links.go).
//
// Since version 18 an anchor knows the place of each link (apply_link_place.go), and its attributes name those
// directories. Clients derive its policies and quotas from them. A place that a link has left becomes a former policy,
// which goes on to retain the versions that there are. A shard lists a link as unreported whenever its edge begins or
// is resized, and an anchor whenever its file changes its size. Package usage delivers both (apply_link_report.go).
// ScanLinks lists the links of earlier versions. Until an anchor knows a place, it has the tags of its first link.
//
// # Volumes
//
// Since version 15 every inode names its volume, or none (apply_volume.go, docs/adr/0051). A directory gets it from the
// CDC, and a file from the key that constructs it or else from the directory that links it. It never changes
// afterwards.
//
// For a request with a Confinement the inodes of other volumes don't exist: records.get hides them from apply, and
// query.sees from queries. Only the holders of shared spans are exempt. The leader recalls and grants no lease on them
// (leader_confine.go), and the request can use only sessions that its volume has opened.
//
// Each shard keeps the exact sum of what each volume stores in it. It does not know a volume's total, so the
// Confinement says which limits are exceeded.
//
// # Named snapshots
//
// Since version 16 the CDC starts epochs, and a shard remembers when each pinned one began (apply_epoch.go,
// leader_epoch_step.go, docs/adr/0053). It knows nothing of the snapshots that pin them. A query of an epoch reads the
// edges of that time (query_epoch.go), and the records that inodes had then, which their first change saves
// (apply_saved.go).
//
// Those records are indexed by epoch, so since version 17 ListChanges finds the inodes that differ between two pinned
// epochs without any further write (query_changes.go, docs/adr/0054). A change of a file's attributes changes no
// directory. So a file records the directory of its first name, which a move does not update.
//
// An edge or a removed directory that is present at a pinned epoch can be removed only with a Clearance that reaches
// that epoch (apply_presence.go). A file that JoinFile would consume stays instead.
//
// # Mirrors
//
// Since version 17 every shard has a guard for each volume that is or was a replica (apply_guard.go, docs/adr/0054). It
// refuses changes of names and attributes without the mirror's token, and grants neither write-behind nor delegations.
// Files under construction, locks, the collector, repair, usage reports and all policies but files are not affected.
//
// # Access times
//
// NoteReads sets FileRecord.Read, and live queries return the later of that and Atime. The leader logs only the files
// that are due, with a time that it has sent to the lease holders. Setting Atime clears Read, and a new version
// inherits it. No record is saved for it, and no list of changes has it.
//
// # Names in order
//
// Names are kept by their hash, which spreads them and is what listings page by. Whoever needs them in byte order, page
// by page, asks for that with ReadDir.by_name: a small directory is sorted for each answer, and a larger one has an
// index since OrderNames was sent for it (apply_order.go, docs/adr/0025). Other directories have no such cost.
//
// # Usage
//
// A directory knows how much is in it and below it (apply_usage.go, docs/adr/0016). What is in it is counted in the
// apply that changes it: an edge has its file's size, which no longer changes. What is below a subdirectory is what the
// subdirectory reported, by ReportUsage, and the record of that begins and ends with the edge. An index has the
// directories that changed since their last report. UsageReported removes them from it. Each report has a stamp, the
// time of the last change in the subdirectory's own group, so that late and repeated reports do no harm.
//
// Since version 27 a directory also counts its old versions (apply_retained.go, docs/adr/0077). Each shard sums them by
// the parents of its directories, and lists the sums that have changed (apply_retained_sums.go). Since version 29 a
// removed link counts from its ForgetLink on, and only if its DropLink has left the file without a name.
//
// An index has the directories that exceed their budget or are near their limit stored, and since version 32 those that
// are near their quota (apply_budget.go). Each entry that changes a directory decides that again; nothing else does.
// So a directory that was near its quota before version 32 is missing until its next change.
//
// # Safety
//
// Each span is stored with its risks, as package safety defines them (apply_safety.go). A file with such spans has a
// record that counts them, and the shard has totals of covered files by risks (apply_risks.go). All of that changes in
// the entry that changes the span. The risks depend on the node of each disk, which the leader writes into entries.
// When a disk with blocks gets a new node, and for spans from before version 7, AssessSpans classifies all spans in
// steps; until then the counts say that they are incomplete. CountSafety adds what outages and damage mean, and reads
// only the files that they affect (query_safety.go).
//
// Since version 26 counts and swaps also cover the certified spans of files under construction (apply_coverage.go,
// docs/adr/0075), and a request that saves or links lost ones is refused (prepare_lost.go).
//
// Since version 10 a span that is narrow or has several blocks in one failure domain is also indexed by its
// safety.Shape (apply_shapes.go). The same steps of AssessSpans keep that index right.
//
// # Invariants
//
// Check checks the system's invariants that one shard can see, as docs/internals/invariants.md numbers them. It trusts
// what its edges and inodes say of other shards.
//
// Invariants 1 (at most one current edge of a name) and 16 for linked files hold by the layout: a name has one key,
// and a linked file has no span state.
package raftshard
