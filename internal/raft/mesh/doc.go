// Package mesh decides which nodes a node talks to while the cluster is idle: which it pings, which tell it the
// leaders, and whose clocks it compares with its own. It does no I/O. See docs/adr/0045.
//
// A metadata node has the role meta or holds a replica. All others are storage nodes.
//
//   - Up to FullMesh metadata nodes are all connected to each other.
//   - If there are more, each is connected to those with which it shares a group, and to the coordinator's members.
//     These know all leaders, and relay them to the rest.
//   - A storage node dials two metadata nodes as its relays. Nobody dials or pings it: gossip tells if it is alive.
//
// Two nodes may disagree about the members for a while. That is harmless, since a node answers whoever dials it.
package mesh
