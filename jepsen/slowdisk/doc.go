// Package slowdisk emulates hard disks of 20 TB and 7,200 rpm. It needs root, FUSE, the loop driver and mkfs.xfs.
//
// A disk is a loop device with direct I/O, the scheduler mq-deadline and a real XFS. FUSE serves its backing file,
// keeps the data in memory and delays each request as a drive would.
//
// The model has one head, seek and rotation, a transfer rate, reordering by shortest positioning time, read-ahead for
// one stream, and a volatile write cache with its flush. It has no zones, no read cache for several streams, no
// non-volatile cache and no power loss. It is fitted to data sheets (mechanics.go), and was compared with no real disk.
//
// A disk's dilation is the real seconds that a modelled second takes. Above 1, it lets a small machine keep the queues
// of several disks full. 0 turns the delays off.
//
// # Cleaning up
//
// The settings of a loop device outlast its use. So each disk gets a new device, which is removed afterwards, and no
// existing device is changed.
//
// A process that waits for a block device can't be killed. So the FUSE server is a child process that never uses its
// own disks: it can always end, and the kernel then fails their requests. When its parent ends without Close, it
// replaces itself with a sweeper, which removes the mounts and the devices. If both are killed, or an orphan keeps a
// disk open, the next Start removes what is left.
//
// # The model beside data sheets
//
// With 1, 4 and 16 requests queued, the model does 80, 106 and 155 random reads per second. The data sheets have 81,
// 117 and 168. It transfers 220 MB/s everywhere, and they have 285 at the outer edge.
//
// # The suites on these disks
//
// `make jepsen SUITE=disks` runs 20 seeds (SEEDS), two at a time (JOBS), with the workloads blocks and ledger. The seed
// chooses one of three faults. Three seeds of four have no spare disk, and every third declares no class.
//
//   - slow-disk: one disk is 4 to 12 times slower for 20 s. The status never says that a disk hangs.
//   - hanging-disk: one disk completes nothing. The status names that disk, and no other, within a minute. Then six new
//     clients each write 5 MiB within 3 s.
//   - stalled-data-directory: the device of a leader's data directory completes nothing for 15 s. Each round of a mkdir
//     and of creates in 16 directories takes at most 3 s.
//
// No node may end, and within a minute after the fault the status must name no hanging disk. The limits of 3 s need a
// machine with spare processor time. SUITE=disks-short runs each fault once with --untimed, which requires only that
// the operations complete during the fault. The disks are in memory, so a failed run keeps its logs but not its data.
//
// `make bench SUITE=disks` measures one node with eight such disks. It reports their modelled busy time for each MiB or
// file, and logs seeks, flushes and bytes. Run it on an idle machine, because starved programs keep shorter queues,
// which cost more seeks.
//
//	BENCH_SYSTEMS  hdd and noclass by default; flashlog has the logs of XFS on flash; seaweedfs, cephfs
//	BENCH_PARTS    large, streams, small, overload; upkeep adds scrub, repair and erase to them
//	EGGS_TEST_BIN  a directory with other binaries to measure
package slowdisk
