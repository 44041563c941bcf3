// Package jepsen tests the real binaries from outside. It starts nodes and mounts, injects faults, and checks that
// EggsFS still does what it promises. The fault harness uses the binaries, the public Go packages, and a few libraries
// such as internal/procs. It imports no code of the servers or the mount.
//
// A scenario is a test with one story, or one kind of fault. Package scenario has their helpers, and below it is a
// package for each subject:
//
//	basics      trees, quotas, snapshots, eggs dev, and the check of an existing cluster
//	users       users without a key, and their accidents
//	recovery    killed nodes, lost and full disks, wrong clocks, bad input, bugs, and backups
//	growth      clusters that grow and shrink, and the costs of many files, versions and clients
//	upgrade     upgrades to the next protocol, and from each release
//	nfs         exports through the kernel's NFS server
//
// The fault harness injects many faults at the same time, while clients record their operations. The command eggsjepsen
// runs it. It consists of these packages:
//
//	cluster     nodes, mounts, an S3 gateway and the eggs command, as processes
//	netns       a network for the nodes, with partitions and limited, slow or lossy links
//	lossy       a file system below the nodes' data, which fails and loses what was not synced
//	slowdisk    emulated hard disks: block devices that seek, and can be slow or hang
//	ondisk      the blocks on the nodes' disks, in files and in segments
//	nemesis     the faults, among them mistakes of an operator, and their seeded schedule
//	workload    what clients do meanwhile
//	history     the record of their operations
//	check       checkers, which verify a history
//	harness     one run: set-up, faults, healing, verdicts
//	acceptance  one run against an existing cluster, whose operator causes the faults
//	promtool    which alerts fire for the nodes' metrics
//	report      its report, for people and programs
//
// The sharing workloads run programs on several mounts that use the same files: SQLite, Python's filelock, git, tail,
// and small programs that lock, append or remove (workload/sharing.py). An S3 client deletes objects beside them
// (workload/prune.go). Their histories include the faults, because what a program may see depends on them: only a mount
// that has ended, or was silent for 30 s, may lose a lock or fail an operation (check/faults.go).
// `make jepsen SUITE=sharing` runs them under faults, `make long SUITE=programs-sharing` without.
//
// The workload datasets has the file sizes of training data, 16 KiB to 4 MiB. `make jepsen SUITE=datasets` runs it
// under the faults that matter to blocks and to pending uploads.
//
// The workload copies has files that share spans. `make jepsen SUITE=copies` runs it while disks and nodes are lost.
//
// The workloads slots and overwrite write one file from all mounts without locks. `make jepsen SUITE=shared` runs them
// while mounts are killed, paused and evicted, and leaders change.
//
// The workload hardlinks changes files through all their names, and uses link(2) as a lock. `make jepsen SUITE=links`
// runs it while nodes and mounts are killed, paused and partitioned. The workload links has symlinks.
//
// The workload snapshots takes named snapshots of running SQLite databases and git repositories, and has these programs
// check a copy of each. `make jepsen SUITE=snapshots` runs it under kills, pauses, partitions and power loss.
//
// The workload streams fills links that the faults full-link and slow-link limit. `make jepsen SUITE=networks` checks
// that this only makes it slower.
//
// `make jepsen SUITE=disks` runs the nodes on emulated hard disks. Its faults check the cluster's reaction themselves
// (nemesis/drive_watch.go).
//
// `make jepsen SUITE=mirror` runs two sites with `eggs mirror run` between them (harness/mirror.go). It checks the
// snapshots of the rounds against the writers' history, then a promotion, a failback and a planned switchover.
//
// Package bench measures speed with the same clusters. Package releases builds earlier releases for it and for the
// upgrade tests.
//
// The harness found these bugs, among others. Each has a regression test:
//
//	a read returned an empty file without an error while nodes were starting    fuse       TestHangUpIsNoEnd
//	a file was visible while its program still wrote it, after a signal         procfs     TestHoldsUnderSignals
//	a read failed with EIO while the nodes restarted in turn                    client     TestRestartInTurn
//	nobody could read a group for 20 s after a one-way partition                raftgroup  TestDeposedLeaderOfReaders
//	groups had no leader for 3 s when two of five nodes died at once            raftgroup  TestSuccessionOfTwo
//	groups waited longer each time that a node was cut off                      raftgroup  TestFlaps
//	equal replicas looked different: an entry had the hash of a later state     statestore TestHashAtIsOfOneMoment
//	a starting node crashed when it received gossip about itself                gossip     TestNoPacketsBeforeSelf
//	a drained node could not be removed: a late writer had put a block there    repair     TestLateWriter
//	fsck found no fault in a span that had lost more blocks than it has parity  fsck       TestRetired
//	a line was lost with its mount, after a close(2) beside a logger            fuse       TestCloseBesideLogger
//	a read ended before the size that stat(2) had told, beside another mount    fuse       TestReadsWhatStatSays
package jepsen
