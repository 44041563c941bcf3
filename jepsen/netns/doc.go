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
//
// # The suite of full and slow links
//
// `make jepsen SUITE=networks` tests the rules for overload with 20 seeds (SEEDS), three at a time (JOBS). The workload
// streams writes and reads files of 12 MiB and 110 KB through the library and two mounts, one with write-behind. Three
// seeds of four have no spare disk. The seed chooses one of two faults; `JEPSEN='--time 22s'` gives each run both.
// SUITE=networks-short runs one seed of full-link.
//
//   - full-link limits the link of every node to between 20 and 30 Mbit/s, with a queue of 20 to 200 ms.
//   - slow-link limits that of one node or one mount in the same way, and adds 10 to 80 ms to its round trip.
//
// A run has these verdicts:
//
//   - calls: No call fails. The workload therefore refuses all other faults.
//   - progress: Each of the 15 streams begins and completes a file during each fault. The fault lasts until then, but
//     at most 90 s.
//   - redundancy: Right after a write, each span has its policy's parity, and no more blocks on one node than
//     necessary.
//   - corrected spans: No node has logged that it widened or spread a span.
//
// On a machine that is short of processor time, a limited link is slower than its shape, and can fall silent. Use fewer
// JOBS there.
package netns
