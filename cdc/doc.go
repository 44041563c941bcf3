// Package cdc is the cross-directory coordinator. It runs the transactions that change two directories, which may lie
// in two shards. And it keeps the cluster's durable facts: its nodes, its disks, and which nodes hold which replicas.
//
// It is not a lock service and not a cache of the namespace. Of a directory it knows the parent and nothing else.
// Whether a name is taken or a directory is empty is checked by the shard that knows, in the same apply that acts on
// it. The package knows neither raft nor the network: the interfaces Group and Shards are what it needs of them.
//
// # Two halves
//
// Machine is the replicated half: every replica applies the same entries of the log. An entry begins transactions,
// changes facts, which is done at once, and says which transactions are done. The steps of a transaction are not
// logged here.
//
// CDC is one node's half: it takes the requests. While its node leads, an engine runs every unfinished transaction of
// the log, each in a goroutine, step by step. A step is one verb sent to one shard under a fence: (transaction, step,
// oldest unfinished transaction). The shard remembers its answer to each (transaction, step), whether result or
// refusal, and repeats it when it is asked again. It forgets the answer only when a request has told it that oldest
// has passed the transaction.
//
// Only an answer moves a transaction on: a result, or a refusal of a kind that says something about the namespace.
// After a timeout, a lost reply, a shard without leader, Busy or Stale the step is sent again, for as long as the
// leadership lasts.
//
// # Replay
//
// A new leader runs every unfinished transaction again from its first step. It comes to the same end, because:
//
//	R1  What a transaction does next depends on its record in the log and on the
//	    answers to its fenced steps, and on nothing else: not on a clock, randomness,
//	    a query or the number of attempts. (The wait for
//	    another's lock counts refusals, each under a step number of its own.)
//	R2  The answers are remembered while the transaction is unfinished: oldest is the lowest
//	    transaction whose done is not applied here, applied is committed, and ids
//	    grow in the order of the log, so no leader, deposed or not, ever
//	    sends an oldest above a transaction that is unfinished.
//	R3  So the second run sends the steps of the first in the same order, gets the same
//	    answers as far as the first one came, and continues from there.
//
// By R3 a client may be answered as soon as the last deciding step is answered, before done is logged. If the leader
// fails then, the next one comes to the same answer, and the retried request waits for that run, or finds the answer
// with its session. The next transaction in a queue may begin at the same moment: on a new leader it is queued behind
// the replay of the first, whose steps change nothing.
//
// A late step of a deposed leader does no harm. By R1 the new leader sends that same (transaction, step) before the
// transaction can be done. So a late step finds the answer in the shard's memory; or, if that was forgotten, it is
// refused as Stale, because its transaction is below oldest. It can't lock a name again, or create an inode again,
// after a rollback.
//
// # Preallocated inodes
//
// A mkdir takes three commits, one after the other: its begin, its inode, its edge. When mkdirs follow each other it
// takes two, because the inode is created while the begin is committed. That needs the directory's id, and a
// transaction under which the shard remembers the step, before the log has the mkdir. So an entry with mkdirs also
// makes as many preallocated inodes: transactions without a request, each with a directory's id. The messages of the
// log call them spares. The next mkdirs claim one each. A preallocated inode is one of these:
//
//	free       no mkdir has it. If none comes, its engine ends it: that engine knows that it did nothing with it. The
//	           last one stays for a second, so that a program that makes a directory occasionally finds one.
//	claimed    the apply that began a mkdir gave it the inode. The mkdir's first stage runs under the number of the
//	           preallocated inode's transaction, the rest under its own, and both transactions end together.
//	abandoned  no mkdir may claim it any more: the entry that was to begin the mkdir was lost or refused it, or an
//	           earlier engine had the inode. Nobody knows whether the inode exists. So it is created, which happens
//	           once however often it is asked for, then removed, and then its transaction ends.
//
// The log decides which it is, whatever leaders believed when they wrote its entries. By R1 and R2 a claimed inode is
// created exactly once, and an abandoned one is gone at the end: its transaction is unfinished until then, so its shard
// remembers the steps. There is never an inode that no transaction knows of.
//
// A mkdir that asks for a shard, or for any but that of the previous directories, claims none: see chosenDirectory.
//
// # Shards without a leader
//
// The leader begins no transaction in such a shard, and its entries name those shards, so that new directories get no
// ids there: see avoid.go. A panic in the engine stops the replica.
//
// # Batches
//
// A commit costs nearly the same for many changes as for one. So requests that come while an entry is being committed
// begin together in the next one, which also reports the finished transactions. Steps for one shard are batched
// likewise: one request, one entry there, each step validated separately. To that end directories that are made one
// after the other have their ids in one shard, some thirty at a time.
//
// Many callers share their commits by that alone. Few callers would each have a commit of their own. So a batch is
// delayed while more is expected: requests wait for the transactions that began before them, and for the next requests
// of the clients that these answer; the last step of a mkdir waits for that of another one begun together with it. A
// single caller never waits, and no delay is longer than some commits take. See batcher and batchDelay.
//
// # Queues
//
// Transactions run in parallel unless they touch the same (directory, name), or make, move or remove the same directory
// inode. Each name and each such inode has a FIFO queue. A transaction joins all its queues at once, in the order of
// the log, and runs when it is first in all of them. So there is no deadlock and no starvation, and a new leader
// rebuilds the queues from the log. What is made inside a directory does not queue with that directory's removal: both
// are validated in its shard, which refuses one of them.
//
// So no transaction ever meets another's lock. If one does anyway, because of a broken invariant or an operator's
// repair, it waits for a bounded number of refusals, rolls back and answers Timeout.
//
// # Transactions
//
// Each is written as its steps (stage: verb at shard), its refusals, and why the
// invariants hold at every instant. Numbers are those of docs/internals/invariants.md.
//
//	mkdir           1 CreateDirectory at the new id's shard, owner set; see "Preallocated inodes"
//	                2 CreateEdge at the parent's shard: the moment it exists
//	                  refused → 4 UncreateDirectory, answer the refusal
//
// The inode comes first, so no edge ever points to nothing (8). Until there is an edge only this transaction knows the
// id. So nothing can be in the directory, and removing it leaves nothing (37). Of several mkdirs of one name each has
// its own inode and one gets the edge (38). A retried request finds its transaction and gets the same id. The id of a
// refused mkdir is never used again.
//
//	rmdir           1 LockEdge at the parent's shard: answers the target
//	                  not a directory → 4 UnlockEdge, answer NotDir
//	                2 RemoveOwner at the target's shard, if it is empty
//	                  refused → 4 UnlockEdge, answer the refusal, such as NotEmpty
//	                3 UnlockEdge(moved) at the parent's shard: the edge becomes a snapshot
//
// The target's shard checks whether it is empty, and it also applies links and mkdirs into the target. A removed
// directory takes no edge, so whichever comes first wins. The locked edge keeps the target's parent and the name until
// the owner is gone (8, 9). Step 2 can't be undone, and nothing can refuse step 3, as only this transaction may change
// the edge (12). The edge becomes a snapshot edge that is not owned, as edges to directories never are. Step 2 tells
// the target which edge that is. By it a removed directory is found, and inherits policies (13).
//
//	rename          1 LockEdge at the source's shard: answers the target
//	(of a file or     a directory → 4 UnlockEdge, answer CrossDir
//	symlink)        2 CreateEdge at the destination's shard, replacing a file or not
//	                  refused → 4 UnlockEdge, answer the refusal, such as Exist or IsDir
//	                3 UnlockEdge(moved) at the source's shard: not owned
//
// Between steps 2 and 3 the file has two names, the older one locked. Before and after it has one (6). The lock keeps
// the older name from being unlinked, replaced or renamed meanwhile, so there are never two owning edges that can both
// be unlinked. The new name owns the file, whatever is done to that name. A replaced file becomes an owned snapshot in
// the apply of step 2. A rollback happens before step 2 only, and leaves the source as it was.
//
//	link            1 BeginLink at the file's shard, if its writer has completed it
//	(since          2 LinkFile at the directory's shard
//	version 12)     3 EndLink at the file's shard; if 2 was refused, the file is under construction again
//
// A file that shares spans is in the shard of their holder, which may not be that of its directory. It is a linked file
// before it has a name, so no edge points to one that the collector may destroy (7). Until step 3 it says so, since a
// writer that has lost the answer must not take it for published.
//
// Since version 20 a link may inherit attributes. A step before 1 then seals the replaced version and reads them, and a
// step before 3 unseals it and records its successor. Mounts wait with changes of a sealed version's attributes.
//
//	anchor file     1 MakeStub at the file's shard: an anchor that points to the file, and a pending stub
//	(since          2 Retarget at the directory's shard: the name points to the stub
//	version 14)     3 SettleStub at the file's shard; if 2 was refused, it deletes what 1 created
//	add link        1 MakeStub at the anchor's shard, if the file still has a stub
//	                2 CreateEdge at the directory's shard, if the name is free
//	                3 SettleStub at the anchor's shard; if 2 was refused, it deletes the stub
//
// These create hard links: see package raftshard. The stub exists before its name, and keeps the file while other names
// are removed (55, 56). Until step 2 of "anchor file" the name still owns the file, so the anchor refuses changes with
// Locked until step 3. Within one shard, clients send both as single verbs instead.
//
// Since version 28 step 3 also tells the anchor the link's place. The apply that begins the transaction records that
// choice, as for "One step". And "add link" may name a source instead of an anchor, if that file is in the shard of its
// directory. Step 1 then begins with all of "anchor file". A refusal of step 2 does not undo that: the file keeps its
// anchor, with one name. So a first link takes four commits, like a later one.
//
//	rename          1 LockEdge at the old parent's shard, if it points to the directory
//	(of a           2 CreateEdge at the new parent's shard, locked
//	directory)        a directory has the name → see below
//	                  else refused → 4 UnlockEdge, answer the refusal, such as Exist or NotDir
//	                5 SetOwner at the directory's shard, if the parent is another
//	                3 UnlockEdge(moved) at the old parent's shard
//	                6 UnlockEdge at the new parent's shard
//	over another:   7 LockEdge of what has the new name, at the new parent's shard
//	                  refused → 4, answer Conflict (the caller repeats its lookup) or Quota
//	                8 RemoveOwner of it, if it is empty
//	                  refused → 10 UnlockEdge of 7, 4, answer the refusal, such as NotEmpty
//	                9 CreateEdge in its place, locked; then from 5 on
//	within one parent: 2 or 9 ends the old name in the same apply, and is the last step
//
// Both names are locked until the directory's owner is the new parent. So an edge without a lock always agrees with the
// owner (8). Nobody can remove either parent meanwhile, as both have an entry. After step 2 or 8 there is no rollback,
// and nothing can refuse the rest: the directory can't be removed, as its edges are locked. Before, a rollback frees
// the locks, and nothing has changed (37). A name that is taken over is never absent. For loops see "Loops".
//
//	resurrect       1 LockDirectory at the removed directory's shard
//	                2 CreateEdge at the parent's shard, locked
//	                  refused → 4 UnlockDirectory, answer the refusal, such as Exist
//	                5 RestoreOwner at the directory's shard: the moment at which it lives
//	                6 UnlockEdge at the parent's shard
//
// The collector deletes a removed directory in one apply, if it is removed and not locked. Either the collector comes
// first: step 1 answers NotExist, and nothing was changed. Or it has to wait, and then finds a live directory or, after
// a rollback, the removed one that it knew (40). Between steps 1 and 5 the directory stays removed, so nothing can be
// made in it that a rollback would lose.
//
//	hard unlink     1 RemoveEdge at the directory's shard, if the edge is owned and
//	                  to this target; refused → answer Conflict or NotExist
//	                3 MakeTransient at the file's shard: the collector's from now on
//
// The condition is checked in the apply that removes the edge, so an undelete that came first keeps its content. After
// step 1 the file has no edge at all and only this transaction knows it, so step 3 can't be refused.
//
//	delete version  1 DeleteVersion at the directory's shard; refused → answer that
//	                3 MakeTransient at the file's shard, if the edge owned it
//	set object lock 1 SetObjectLock at the directory's shard
//
// Clients may send these two. Before one begins that destroys content or releases a lock, the leader checks the policy
// that the directory inherits, which no single shard knows (docs/adr/0046).
//
// # One step
//
// Since version 9 a mkdir, an rmdir that names its target, and the rename of a file are one step if both directories
// are in one shard. That step has the verbs of all stages, which the shard applies all or none. So no lock is ever
// seen, a refusal leaves nothing to undo, and the leases on both directories are recalled before it. What a later verb
// needs from LockEdge the shard fills in. Such a mkdir may claim a preallocated inode, but only for its id.
//
// The apply that begins the transaction records the choice, so a replay sends the same steps even if the cluster's
// version has risen since (R1).
//
// # Registrations
//
// Each step names the request's client, so that its own delegations and reservations are not in its way. The steps
// before the commit point also name the registrations that the request relies on in their directory; Evicted rolls the
// transaction back like any refusal. A step that waits for a registered client is repeated like one that waits for a
// lock, and the transaction then fails with Locked. CreateDirectory gives the delegation that a mkdir asks for.
//
// # Usage
//
// A move carries the usage of what it moves: LockEdge answers it, and CreateEdge gives it to the new parent, which
// counts it from then on. A file's usage is its size, which is exact. A directory's usage is what the old parent knew
// of it. SetOwner and RestoreOwner have the directory report its usage again. For a moment both parents count it.
//
// A directory may have a quota, and refuse a CreateEdge with Quota. Where RemoveOwner comes before CreateEdge, the
// LockEdge before both says what is to come and is refused instead. Both can be rolled back. The CreateEdge that
// follows RemoveOwner is never refused.
//
// # Loops
//
// The parent map has the parent of every live directory. A mkdir and a resurrect add to it when they begin, and revert
// that if they are refused. An rmdir removes from it when it is done. So the map has at least all live directories, and
// an unknown parent means that there is none, which is an error and no panic. When nothing runs, the map is equal to
// the owners, apart from the removed directories that are not forgotten yet (10). A request in a directory that the map
// does not have is answered NotExist at once.
//
// A directory that moves has two parents in the map from begin to done: the old one and the possible new one. Whatever
// puts a directory under another checks for a loop when it begins, in apply: it follows every parent, present or
// possible, upwards from there, and the request is refused if that leads to the directory itself. So the graph of all
// present and possible parents never has a loop, and what the owners say at any instant is part of that graph (9). This
// holds in whichever order transactions run, however long they take, and whichever of them are refused.
//
// When the loop depends on a move that is unfinished, the answer is Busy, nothing is begun, and the client tries again.
// The same answer is given when a directory is to be moved or resurrected while an unfinished transaction moves it or
// may remove it. So each directory has one move at a time, and its last done decides its parent.
//
// # Removed directories
//
// Since version 33 a client removes a directory that is in its parent's shard by one verb. The parent map then still
// has the directory, which hides no loop: nothing lives below it. The shard lists it, and the shard's leader soon asks
// for a transaction (package usage):
//
//	forget removed  1 TakeRemoved at the shard: answers some listed directories, which leave the map at done
//
// As a transaction it is replayed after a failover, and a cut sees it. A resurrect of a directory that the map still
// has is a move of it. It succeeds only if the shard lists the directory, and RestoreOwner takes that off the list. No
// resurrect begins while the directories of its shard are forgotten, nor the reverse. So a restored directory is never
// dropped.
//
// For the same reason the map does not say whether a snapshot's root lives. The leader asks the shards before it
// commits an epoch. A root that lives then has lived at the epoch's start, since a resurrect would fail the commit.
//
// # Volumes
//
// Since version 15 the CDC knows the volume of each directory in the parent map (volumes.go, docs/adr/0051). A
// transaction begins only if all its directories are in one volume, so a directory's volume never changes. For a
// confined request the directories of other volumes don't exist. Its steps are confined too, so the shards decide about
// files and removed directories. The volume of a directory that is being resurrected is uncertain until its shard has
// confirmed it, so transactions in that directory are answered Busy meanwhile.
//
// # Named snapshots
//
// Since version 16 the CDC keeps the catalog of snapshots and schedules (catalog.go, docs/adr/0053). Its leader's
// snapshotter serves all waiting requests and due schedules with one epoch (epoch.go):
//
//	1 FLUSH at all shards: write-behind clients commit what they have acknowledged
//	2 transactions are paused, and an entry opens the next epoch if none is unfinished
//	3 START at all shards, which then hold other changes back
//	4 after all answers, CONFIRM at all shards, which fails if one has changed since its START
//	5 an entry commits the epoch and creates the snapshots, if no transaction has begun since 2
//
// Between 3 and 4 there is an instant at which every shard is in the state that it had at its START, and no transaction
// is unfinished (61). After any failure the epoch is abandoned, and clients repeat their requests. While
// Config.Paused says so, no snapshot expires, and schedules neither create nor prune any.
//
// When a closed epoch has no snapshot, the leader sends UNPIN to all shards until they have pruned it. So the epoch of
// every listed snapshot is pinned in all shards (62). Opening, committing and removing use up a transaction's number,
// so that a backup does not mix states from before and after.
//
// # Mirrors
//
// Since version 17 the CDC keeps a record of each volume that is a replica (mirrors.go, docs/adr/0054). A transaction
// there needs the record's token when it begins (63). A change of the record is answered when the transactions of
// earlier writers are decided. It uses up a transaction's number too, so the guards in a backup are never ahead of the
// record. Schedules in the volume wait while a round is unfinished, and run in the entry that creates its snapshot.
//
// # Facts
//
// The facts are the nodes, the disks with their flags, the replicas of each group, the cluster's name and its
// settings. Every change makes a new version of them. A change may depend on the version from which it was decided
// (CdcRequest.if_version), or on that of one group's record (PutReplicas.version). Machine.Facts is an immutable copy
// of what this replica has applied.
//
// A disk that is retired, a node that is lost and a node that is removed stay so permanently. Disks follow their node:
// they drain when it drains, and are retired when it is lost. A node that holds a replica, or has a disk that is not
// retired, can't be removed. A removed node stays in the facts, flagged, so that its identity is refused. A group's
// replicas are on members. The cluster gets its name once.
//
// Nobody sets the cluster's protocol version: whatever changes the facts also raises it to the newest one that every
// member speaks, and a node that does not speak it is refused. All groups write their entries in it; see
// wire/version.go. A cluster whose version no leader writes any more is raised by the first entry instead, at once
// (old_data.go).
//
// The restricted keys are listed beside the facts, and are no part of them: whoever may use
// files may see the facts, and not who else has a key. A key that is revoked stays so. When there are too many, the one
// that was revoked first is forgotten, and refused as one that is not listed.
//
// # Formats
//
// Keys, numbers big-endian; values are messages of wire unless said otherwise:
//
//	01                          CdcState: format version, time, counters
//	02 transaction(8)           CdcTransaction: an unfinished one, or a preallocated inode
//	03 directory(8)             its parent(8)
//	04                          PutCluster
//	05 node(8)                  NodeFact
//	06 disk(8)                  DiskFact
//	07 group(2)                 PutReplicas
//	08 directory(8)             the parent(8) that an unfinished move gives it
//	09 key(8)                   KeyFact
//	0a directory(8)             its volume(8), if it has one and is in the map. This and the next since version 15
//	0b directory(8)             nothing: it is the root of a volume
//	0c root(8) name             NamedSnapshot. This and the next since version 16
//	0d root(8)                  SnapshotSchedule
//	0e volume(8)                Mirror. Since version 17
//	0f                          Backups. Since version 26
//	10 …                        sessions, see statestore.Sessions
//
// An entry of the log is a CdcEntry: the requests that came while the last one was committed, and preallocated inodes
// for the next. A step's number is stage<<8 | try, where try counts refusals with Locked. The group's time is
// max(the leader's clock, the last time + 1 ns).
package cdc
