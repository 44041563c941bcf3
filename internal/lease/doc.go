// Package lease lets a client answer questions about directories by itself, and keeps its answers linearizable.
//
// A lease is the promise of a shard's leader to one client, the holder: no name of this directory changes, and no
// attribute of what lies in its shard, before the holder was told and has answered. A Table is the leader's side, a
// Cache the holder's. Neither knows a network: package raftshard and package client carry what they say.
//
// # The rules
//
//   - The leader registers a holder first, and reads what the holder is told after that. It registers nobody while the
//     directory is being changed. A change lasts until its entry has landed, or the leadership is over, also when its
//     caller has given up.
//   - Each change first recalls what the other holders have of the same things, and waits for their answers. The
//     client's own lease stays. So before it sends a change it marks the names concerned as unknown, and they stay
//     unknown until the answer is worked in.
//   - A holder trusts its leases for Trust from when it sent the last request that the leader answered as a lease. The
//     leader waits for an answer to a recall for Lapse from when it last got such a request. Then the change goes on,
//     and the holder's leases do not stand until it has answered the recall.
//   - So nobody has to ask for anything while it is idle, and a client that was idle when it died delays nobody.
//   - The leader proves its term by a majority after the request came and before it answers. A leader in a new term
//     knows no holders, and lets changes and questions wait for Lapse after its election if leases were ever given in
//     its group.
//   - An answer names the term and the generation of the holder. Leases of any other term or generation are void.
//   - No lease lets its holder reserve a name. A reservation is a change like any other, so it recalls other holders.
//   - The lease of a directory that only its holder changes is exclusive: a question of anybody else recalls it, and
//     waits as a change does. So nobody hears of a change before the holder, which goes on answering from before it.
//     That matters since the kernel asks for a directory's attributes before each new file, with the directory locked.
//   - The holder of an exclusive lease may also show a change before it sends it (Cache.Ahead). Then it answers a
//     recall when the leader has all that it shows, and gets up to MaxFlush for that while it lives.
//   - A new leader first asks for all that holders have shown. From then on they show nothing more under older leases.
//   - A client that does not know whether its change happened may have a late copy of it on the way. It becomes a new
//     holder, so that the copy is somebody else's change.
//
// A machine that is stopped without any of its clocks noticing may answer one question from the past. Changes are safe
// even then, since servers decide them.
package lease

import "time"

const (
	// Trust is how long a holder trusts its leases after it sent a request that was answered. A longer time makes
	// changes wait longer for a holder that died, and for a new leader. A shorter one makes busy clients ask more
	// often: about five times per second and node, because they renew when a quarter of it remains.
	Trust = 250 * time.Millisecond

	// Lapse is how long the leader waits for a holder. The two clocks may differ by a tenth in speed.
	Lapse = Trust * 11 / 10

	// ContactTime is how long a new leader waits for holders that may have answered changes and not sent them, unless
	// they make contact. Those that live do it within some ten milliseconds.
	ContactTime = 400 * time.Millisecond

	// MaxFlush is how long others wait for a holder that answers, and sends the changes that it has not sent yet. A
	// round of them takes some ten milliseconds, and a failover half a second.
	MaxFlush = 2 * time.Second
)

// Recall takes back what a holder has of some directories and files.
type Recall struct {
	Number uint64   // by which the holder answers
	Inodes []uint64 // a directory stands for its names and attributes, a file for its attributes
}
