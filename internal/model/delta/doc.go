// Package delta sends the cluster map, the facts and the nodes' statuses as differences from what the receiver has, so
// that their cost follows the change and not the size of the cluster. It has both ends of each exchange, and does no
// I/O. Receivers always end up with whole, immutable messages.
//
// A receiver asks for deltas, and an answer says whether it is one.
//
// # The base of a delta
//
// A delta names its base by a digest of the content, so it does not matter which node or process sent the base. A
// receiver that has another base refuses the delta, and asks for the whole message next time. Digests are opaque to
// receivers, and are compared only for equality.
//
// # The cluster map
//
// A Publisher holds a node's map, and a Follower a client's. The map has three parts:
//
//	layout      nodes and disks, without Alive and Free   edits, when it changes
//	state       nodes that are down, leaders and terms    with each frame; only the leaders that changed
//	free space  of all disks                              every 100 ms × disks, if it changed: about 70 bytes/s
//
// All nodes have the same layout, except shortly after a change. A client that subscribes at another node therefore
// gets only the state, about 3 KB. Each later frame also names the version of the frame before it. Subscribers that
// have the same version share one encoding of the next frame.
//
// # The facts
//
// A FactsCache sends the digest of the facts that it has. A FactsServer remembers the versions that it served last, and
// answers that nothing changed, with edits, or with the whole facts.
//
// # Statuses
//
// Each status has the facts and all members, so those of N nodes have N² entries. CollectStatuses takes both from one
// node, and the others report only where they differ.
package delta
