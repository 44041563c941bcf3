// Package netns makes a network of its own for the nodes of a cluster, and breaks it.
//
// Each node lives in a network namespace, whose veth ends at one bridge; the clients of the harness use the bridge's
// own address. A cut is made of nftables rules in the namespace of the receiver, which drop packets: it is silent,
// as a real one is, and can be one-way. Delay, loss, duplication and reordering are done by a cable in user space in
// place of the bridge's port, as the kernel may have no netem. A link's rate and queue are those of a token bucket
// filter (tbf) at each end of the veth. For benchmarks, NewLAN gives all endpoints a round trip below a millisecond.
// All of it needs root.
//
// All names carry the owner's process id. Sweep removes what dead owners left: processes, namespaces, links and
// mounts. It runs before every new network.
package netns
