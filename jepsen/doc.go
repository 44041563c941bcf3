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
//
// The workload datasets has the file sizes of training data, 16 KiB to 4 MiB. `make jepsen SUITE=datasets` runs it
// under the faults that matter to blocks and to pending uploads.
//
// The workload copies has files that share spans. `make jepsen SUITE=copies` runs it while disks and nodes are lost.
//
// The workload hardlinks changes files through all their names, and uses link(2) as a lock. `make jepsen SUITE=links`
// runs it while nodes and mounts are killed, paused and partitioned. The workload links has symlinks.
//
// The workload snapshots takes named snapshots of running SQLite databases and git repositories, and has these programs
// check a copy of each. `make jepsen SUITE=snapshots` runs it under kills, pauses, partitions and power loss.
//
// The workload streams fills links that the faults full-link and slow-link limit. `make jepsen SUITE=networks` checks
// that this only makes it slower: see package netns.
//
// `make jepsen SUITE=disks` runs the nodes on emulated hard disks. Its faults check the cluster's reaction themselves
// (nemesis/drive_watch.go): see package slowdisk.
//
// `make jepsen SUITE=mirror` runs two sites with `eggs mirror run` between them (harness/mirror.go). It checks the
// snapshots of the rounds against the writers' history, then a promotion, a failback and a planned switchover.
//
// Package bench measures speed with the same clusters. Package releases builds earlier releases for it and for the
// upgrade tests.
//
// # What the workloads check
//
// The numbers are those of the promises in docs/reliability.md. `eggsjepsen list` describes the workloads and faults.
//
//   - ledger, files (1): every acknowledged file exists with its content. Faults: kill-*, power-one, power-all, disk-*.
//   - files, blocks (2): a file is complete or absent, and invisible before its close; every byte is compared. Faults:
//     rot-blocks, disk-eio, kill-mount, cut-mount.
//   - names, links (3): linearizability per directory (porcupine) across library and mounts; an indeterminate operation
//     may or may not have happened. Faults: partition-*, cut-mount, pause-*, leaders, slow, loss, duplicate.
//   - links, files with --write-behind (1, 3): the same, but a file counts as durable only after fsync(2). Faults: all
//     except kill-mount and cut-mount.
//   - datasets (1, 2): an acknowledged file is complete until its removal; a rename, or a copy followed by the removal
//     of its source, never loses both. Faults: power-*, kill-mount, blocks-full, rot-blocks, lose-index.
//   - changes (1, 2): each appended line appears once, complete and in order; a file modified in place equals the last
//     acknowledged version or one indeterminate version. Faults: kill-mount, remount, cut-mount, drop-caches,
//     partition-*.
//   - copies (1, 2, 5): a file that shares spans has its acknowledged content after its sources are collected. Faults:
//     replace, rot-blocks, kill-*, leaders, power-all.
//   - hardlinks (1, 5, 8): all names of a file agree in content, mode and inode number; the oldest name decides whether
//     it is changeable; no count is too low, and all are exact after a sweep; a lock by link(2) has one holder. Faults:
//     kill-mount, pause-*, cut-mount, kill-leader, kill-all, partition-leader.
//   - tree, bank (3): a file always has a name while it moves; a set of moving files is conserved; the result is a
//     single tree. Faults: partition-*, kill-leader.
//   - replicas (3): replicas at the same log index have the same state. Faults: all.
//   - all (4): after the faults are healed, every shard responds and writes succeed. Faults: kill-one, kill-minority,
//     pause-*.
//   - snapshots (13): each snapshot of running SQLite and git shows one instant, passes their checks, and survives
//     `eggs gc --now`. Faults: kills, pauses, partitions, power loss.
//   - mirror (14): each round is a state of the writers' model; failback and switchover lose nothing. Faults:
//     partitions, kills, pauses, takeovers.
//   - all (5): after everything is removed, no inode, name, block or segment remains. Faults: all.
//
// The last mount has 16 KiB of local space, so that it checkpoints all the time.
//
// A run fails if a checker times out, or if a minute had fewer than three effective faults or fewer than 1,000
// acknowledged operations per workload. It fails immediately if a fault can't be injected.
//
// `eggsjepsen run --cluster` checks an existing cluster. The tests in scenario/basics/existing_test.go play its
// operator, also on disks that ignore syncs, and with flash beside hard disks that do.
//
// # Sharing between mounts
//
// `make jepsen SUITE=sharing` runs 30 seeds (SEEDS), four at a time (JOBS). Each run has three mounts, one with
// write-behind. It kills, pauses and cuts off mounts and changes leaders. It also has one long fault: a mount is paused
// or cut off for 40 s while its programs hold locks, or all nodes are frozen for 45 s. `make long
// SUITE=programs-sharing` runs the same workloads without faults, on two and three mounts, with and without
// write-behind. Each mount runs these programs:
//
//   - sqlite, wal: an SQLite writer and a reader, with a rollback journal or in WAL mode. Checked: no acknowledged
//     commit is lost, the balances match the transfers, and integrity_check passes.
//   - filelock, flock, excl: a counter under Python's filelock, under flock(2), or under a lock file made with O_EXCL.
//     Checked: the lock has one holder, and no increment is lost.
//   - git: `git push` to one bare repository. Checked: every accepted push is in the branch, and `git fsck` passes.
//   - ranks: a writer of one part of a shared file. Checked: every acknowledged part is in the file, complete.
//   - slots: two programs that keep one changeable file open with O_RDWR, and write, read and sync overlapping,
//     unaligned slots without locks. Checked: a read never has bytes that an earlier write has overwritten, except
//     around a fault of the reader's mount. Only a killed or evicted mount loses writes, and none that was synced or
//     read by another mount.
//   - overwrite: a program that replaces one write-once file. Checked: the file is one whole replacement: of the
//     finished ones, the last to begin.
//   - tail: `job > out`, and `tail -f` of another mount's job. Checked: each line is printed once, in order, within 15
//     s.
//   - quota: a log in a directory whose quota is used up. Checked: write(2) refuses a line, or the line is kept.
//   - rmdir: a job that writes into a new directory, and rmdir(2) of the other mounts' directories. Checked: no
//     directory with a writer is removed.
//   - prune: a job that writes into a directory, while an S3 client deletes the only object there through eggss3.
//     Checked: the gateway keeps the directory: close(2) succeeds, and the file is complete.
//
// A program may get an unexpected error, or lose its lock, only if its mount was killed or was silent for long enough
// to be evicted. With write-behind it may also get EIO during any fault. An S3 request may fail only during a fault.
// After the last fault each mount must make progress, no registration may be left, and `eggs fsck` must pass. These
// workloads mostly wait, so 15 acknowledged operations suffice.
//
// `make jepsen SUITE=shared` runs only slots and overwrite, at ten times the rate, for 20 seeds (SEEDS), four at a time
// (JOBS). In the 59 s of a seed, one mount is paused for 40 s and evicted. Short faults kill and pause mounts, and kill
// one node or all.
//
// # Mistakes of an operator
//
// `eggsjepsen run --nemesis operator` makes these mistakes while the workloads run. A run fails if the exit code, the
// message or the effect is not the expected one, or if `eggs status` does not report healthy after the remedy. Other
// faults would change the reactions, so they can't be part of the same run, and `--nemesis all` excludes the mistakes.
//
//   - restore-beside: `eggs restore` runs on a node that has lost its data directory, while the others are serving. It
//     is refused, and writes nothing. During a partition it succeeds, and the restored node starts after the partition
//     heals. On the old disks it exits. On new disks it is a separate cluster, and a client refuses a list with
//     addresses of both.
//   - empty-node: a node starts with its configuration, disks and key, but an empty data directory. The first node,
//     which has no --join, refuses to start. Any other joins under a new id with its disks.
//   - clone-node: a copy of a running node starts on another machine, and exits. If it restarts during a partition, or
//     in place of its newer original, it exits when it reaches the original, or as an outdated copy.
//   - swap-disks: two disks of one node, or of two nodes, are swapped. Each is served at its new path.
//   - move-folder: a data directory is copied and started at another path. The node serves the disks in the new
//     directory.
//
// The remedies are those of node-lost.md, clones.md and move-folder.md in docs/runbook.
//
// # Bugs found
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
