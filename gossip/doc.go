// Package gossip tells a node which other nodes are alive, their addresses and
// their disks. It is hashicorp/memberlist with a transport of its own: packets
// by UDP and streams by TLS, both on the node's one port.
//
// What it says is a hint. It decides no ownership, carries no secret, and
// keeps nothing across a restart. The coordinator decides who belongs to the
// cluster (package cdc).
//
// # Names and addresses
//
// A member's name is its node id in hex. memberlist knows members by IP address, and
// refuses a member that returns under another address until the old one is
// declared dead. So it gets addresses that never change: they are made from the
// node id (fdee:6567:6773:1::ID, port 1). The transport translates them to the real ones, which
// each node announces in what memberlist calls meta. So a node that moves announces a change
// of its meta, like any other, and its real address may be a host name. Gossip can't tell a move from a
// clone; it passes announcements of its own id to Config.SameID, and package node decides.
//
// # Messages
//
// Meta, at most 512 bytes, in each announcement of a node; protobuf encoding:
//
//	1 fixed64 cluster   2 fixed64 node    3 string address  4 string http
//	5 string domain     6 varint roles    7 string version  8 reserved
//	9 varint short of space for log and state
//	10 varint start of the process      11 varint epoch of the data directory
//
// Record: the disks of a node, as that node last said it. It travels whole in
// the push/pull of states, and when it changes as broadcasts, in chunks that fit a packet:
//
//	1 fixed64 node   2 varint version   3 varint clock   4 bytes disk, repeated
//	5 varint chunk   6 varint chunks    (0 and 1 when whole)
//
//	disk: 1 fixed64 id  2 varint class  3 varint capacity  4 varint free
//	      5 varint writable  6 varint load  7 varint read-only  8 varint volume
//
// The state of a push/pull is records as field 1; a broadcast is one record or one departure.
// A node makes the records about itself, and nobody else does. Of two records the higher version
// counts. A node that receives a version of its own record that it did not make, as after
// a restart, makes a higher one. The answer to a probe carries the answering node's clock and the
// version of its record, and its start and epoch, 8 bytes each, little-endian. A node
// that learns of a version in this way and gets no broadcast of it fetches it.
//
// Departure: a broadcast of a node that leaves.
//
//	1 fixed64 node   7 varint start of the process
//
// Beacon: a packet to one member, which is not passed on.
//
//	8 fixed64 sender   9 varint milliseconds since the receiver's last beacon arrived   10 varint asks for beacons
//
// # Authentication
//
// Streams are mutual TLS. Packets and streams are sealed with the cluster's
// gossip key, and labelled with the cluster's id, which is checked first. A
// member whose meta names another cluster, or another node than its name, is ignored.
//
// # Timing
//
// A silent node is suspected within about half a second and declared dead 1.2 s after two
// others missed it (2.4 s when only one can tell). With more than ten members these times are multiplied
// by the decimal logarithm of their number. Dead nodes, and members of the Roster that left or were never met, are
// dialed again, at most one every reconnectEvery, so that a healed partition merges automatically. The seeds take turns
// with them, so that members that have moved meet, too.
//
// A member behind a full link answers late, but steadily. It stays alive while beacons pass: see beacon.go.
//
// # Traffic
//
// What an idle member sends is bounded, whatever the size of the cluster: see pace.go. A disk that comes, goes,
// stops taking blocks, or whose free space changes by 1 % of its capacity, is broadcast at once. Smaller changes
// and the periodic exchange of states share a fixed rate. A start exchanges states with maxJoining members.
package gossip
