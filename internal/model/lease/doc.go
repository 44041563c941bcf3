// Package lease lets a client cache directories, and keeps its reads linearizable.
//
// A lease is the promise of a shard's leader to one client, the holder: no entry of this directory changes, and no
// attribute of its inodes in that shard, before the holder has acknowledged a recall. A Table is the leader's side, and
// a Cache the holder's. Neither does any I/O: packages raftshard and client carry their messages.
//
// # The rules
//
//   - The leader registers a holder first, and only then reads the state that it returns. It grants no lease while the
//     directory is being changed. A change lasts until its entry is applied or the leadership ends, even if its caller
//     has given up.
//   - Each change first recalls the other holders' leases on what it touches, and waits for their acknowledgements. The
//     client keeps its own lease. So before it sends a change it invalidates the affected names, and they stay invalid
//     until it has processed the reply.
//   - A file is recalled only from the holders that may have got it (fileSet). Until its link has arrived, that is
//     every holder of an exclusive lease.
//   - A moved file, whose name is in another shard, is leased by its id. That lease counts only while the name has
//     stayed in the cache (moved.go).
//   - The recall for a recorded read has the new access time. The holder updates the attributes and keeps them.
//   - A holder trusts its leases for Trust from when it sent the last request that renewed them. The leader waits for
//     an acknowledgement until Lapse after it received that request. Then the change proceeds, and the holder's leases
//     are invalid until it has acknowledged the recall.
//   - A holder may pin a subdirectory's name, or a directory's permissions, until the end of its lease. Their change
//     waits for that, even after the acknowledgement (pins.go).
//   - So an idle client sends no renewals, and a client that died while idle delays nobody.
//   - A holder that closes may release its leases, after it has stopped trusting them. Then it delays nobody.
//   - The tables of a node share one Budget. Above it, random leases are recalled.
//   - Beyond a round trip of Trust a lease expires before it arrives. The client then reads without leases.
//   - The leader confirms its term with a majority between receiving a request and replying. A new leader knows no
//     holders. If leases were ever granted in its group, it delays changes and reads for Lapse after its election.
//   - A reply names the term and the holder's generation, its Epoch. Leases of any other epoch are void.
//   - No lease lets its holder reserve a name. A reservation is a change like any other, so it recalls other holders.
//   - The lease on a directory that only its holder changes is exclusive: another client's read recalls it, and waits
//     as a change does. So nobody sees a change before the holder does, which may therefore serve the old state until
//     the reply. That matters because the kernel reads a directory's attributes before each create, with the directory
//     locked.
//   - The holder of an exclusive lease may also apply a change to its cache before it sends it (Cache.ApplyLocally). It
//     then acknowledges a recall only when the leader has all such changes, and gets up to MaxFlush for that while it
//     stays in contact.
//   - A file's record names a directory, its home. A read by id counts as a read of the home. So the attributes of an
//     older file may be changed locally only if its name is there.
//   - The leader remembers who has not acknowledged such a recall, since its changes may still come (Table.Unflushed).
//   - A new leader first has the holders flush their pending changes. From then on they apply no more changes locally
//     under older leases.
//   - If the outcome of a change is unknown, a delayed copy may still be in flight. The client then becomes a new
//     holder, so that the copy counts as another client's change. The old holder keeps its leases until its pending
//     changes have ended.
//
// A machine that is suspended without any of its clocks noticing may serve one stale read. Changes are safe even then,
// since servers decide them.
package lease

import "time"

const (
	// Trust is how long a holder trusts its leases after it sent a request that renewed them. A longer time makes
	// changes wait longer for a dead holder and for a new leader. A shorter one makes busy clients renew more often:
	// about five times per second and node, since they renew when a quarter of it remains, and twice as often for pins.
	Trust = 250 * time.Millisecond

	// Lapse is how long the leader waits for a holder. The two clocks may drift by 10 %.
	Lapse = Trust * 11 / 10

	// ContactTime is how long a new leader waits for holders that may have pending changes, unless they make contact.
	// Live ones do so within tens of milliseconds.
	ContactTime = 400 * time.Millisecond

	// MaxFlush is how long others wait for a live holder to flush its pending changes. A batch takes tens of
	// milliseconds, and a failover half a second.
	MaxFlush = 2 * time.Second
)

// Recall revokes a holder's leases on some directories and files.
type Recall struct {
	Number uint64   // identifies it in the acknowledgement
	Inodes []uint64 // a directory stands for its names and attributes, a file for its attributes
	Read   int64    // if not 0, the only change is that the files' access times advance to this
}
