// Package whole runs a whole cluster in one process, on a fake clock: several real nodes with all their parts
// (hashicorp/raft, gossip, TLS, placement, disks, collection and repair), clients at work, and faults by a seed. It is
// a test, and no part of the product.
//
// A run lives in a bubble of testing/synctest. Its time stands still while any goroutine works, and jumps when all
// wait. Nothing may wait for the world outside, so the network is in memory (package memnet); nodes and clients get
// it as a wire.Network. Files are real, best in a directory in memory. While nothing happens, a second of real time is
// some 25 s of fake time; under load it is one to five.
//
// The workloads and their checks are those of the fault harness (jepsen/workload, jepsen/check). In the end the full
// check runs (fsck), everything is removed and collected, and nothing may be left.
//
// Package sim replays a seed exactly. This package does not, since goroutines run in any order: a seed gives the same
// faults at the same times, and not the same run. A run that fails leaves its history, its schedule and the logs of
// its nodes in run/whole/SEED. Most often the same seed fails again within a few tries:
//
//	make sim SUITE=whole RUNS=100 FROM=1000
//	make explore TEST=TestWhole SEED=7   # the same seed until it fails
//
// # The model test of all features
//
// TestModel looks for faults between features. It runs one operation at a time on a cluster whose disks are small file
// systems in memory, and compares the cluster with a model after each. A seed enables a random subset of the
// operations. model_properties_test.go lists what is checked. A run that fails leaves its logs in run/model/SEED.
// In every second shared write the mounts have the smallest caches. One of them always opens without a lookup.
//
//	make sim SUITE=features RUNS=50 FROM=1000
//	make sim SUITE=features SEED=7
//	make sim SUITE=features RUNS=10 OPS=copy,rewrite,restore   # only these operations, and writes
//
// A feature joins with one file model_ops_NAME_test.go, which adds its operations and its own checks to features.
// Each named snapshot is compared with the model's copy after every step, and again when all files have been purged.
//
// After each step the test checks content, versions, quotas, volumes, ACLs, inherited groups, and promises 5, 7 and 9
// to 11 of docs/reliability.md. It also checks that a dry run predicts the real run.
//
// # Five years
//
// TestYears leaves a cluster alone that is 75 % full. years_faults_test.go has the incidents and the operator, and
// years_properties_test.go what is checked. A run that fails leaves its logs in run/years/SEED.
//
//	make sim SUITE=years RUNS=20 FROM=1000
//	make sim SUITE=years SEED=7
//	EGGS_YEARS_SHORT=1 make sim SUITE=years SEED=4   # at the length of make check
//
// It runs 3, 4 or 12 real nodes with twelve disks of 16 MiB, or six of 32. Users write and delete files, and keep the
// disks 75 % full. In every third seed, scratch files fill them to 90 % before each incident, and are purged during or
// after it. RUNS, FROM and SEED choose the seeds. A seed takes about 30 s of CPU time, and has four of these incidents:
//
//   - A node is away for a minute to a month. Variations: it fails again after its return; two of 12 nodes are away.
//   - A disk is away for as long, dies, or corrupts its blocks. Variations: a second disk fails; the site is shut down
//     during the repair.
//   - The site is shut down, and one node starts late. Variations: the others start in any order.
//   - A node starts with a wrong clock after a shutdown. Variations: users work while only two of three nodes run.
//   - Users fill the disks while a node is away. Variations: they purge before or after its return.
//   - A disk of a full cluster turns read-only.
//   - More disks than the parity are unplugged from running nodes. Variations: all for 20 s, then three for three days.
//   - A disk returns without half of its files. Variations: its node was stopped, or kept running.
//   - A disk drops out, or a node crashes, three times.
//
// The operator only replaces a dead, read-only or corrupting disk, a week after a notification has named it. The test
// checks these properties:
//
//   - No file is lost, nor a deleted one within its retention.
//   - On some sites a larger node joins at the end. What df then offers fits safely, and the drain of an old node is
//     refused or leaves no file at risk.
//   - In the end, the disks hold only blocks that files need.
//   - A notification names each fault for as long as it lasts.
//   - After a day with whole hardware there is no problem and no warning, except that of too little space for a
//     rebuild. Then the blocks on the disks survive the loss of a node.
//   - A returning disk is checked within a minute. If the status is then healthy, the disks confirm it.
//   - At 75 % no write fails, even during an incident. Above that, a purge makes the cluster writable.
//
// Quiet time is skipped by moving the nodes' clocks, which does not advance their timers. So the nodes get up to ten
// more minutes for each condition, and `eggs scrub` mostly stands in for the disks' own scrubs. One node has a
// --backup-dir. The others make default backups if they have the larger disks. A failure prints the status and the fill
// of each disk.
//
// # Files in use
//
// Both tests have a job (job_test.go): a mount with a write-once stream, a synced write-once file, a log and a file
// that is changed in place, and a slow upload. They stay open across the steps of TestModel until a restore, and across
// each incident of TestYears.
//
// The job's tree is changeable except for one directory, and has seven days' retention, a quota, and 4+2 for all spans.
// The job writes and syncs during faults. The tests check these properties:
//
//   - While the status is healthy, each certified span of these files has all its blocks, and survives the loss of a
//     node.
//   - Drains finish while the files are open (model test only).
//   - Each call succeeds and the closed files have the right content, also after the mount was cut off for five hours.
//   - A backup restores the log and the changed file twenty minutes later, when thinning has run. The five years use an
//     automatic backup, on sites of three nodes.
//
// The model test skips no time after a shared write, because it does not predict thinning. In the five years, the job
// ends before a shutdown of more than an hour, and the upload before a long skip. `make sim SUITE=years-mutants` checks
// that both tests fail if maintenance skips unpublished files, or if thinning ignores backups.
//
// # Budgets for old versions
//
// TestModel sets nested budgets for one step. Two collectors enforce them beside those of the nodes, and a directory
// moves out of the tree during a pass. A second operation cuts the job off while its tree may keep nothing. The test
// checks:
//
//   - No current file goes, no version outside the tree, and no block that another file shares.
//   - No version goes that a snapshot, a legal hold, until-deleted or the newest backup keeps, or that has ended within
//     ten minutes.
//   - Each erased version has ended by the time that its budget reports, and a past time shows no other version in its
//     place.
//   - The unprotected versions that the step has written fit the budget afterwards.
//
// Both operations skip time, so they do nothing after a shared write. `make sim SUITE=years-mutants` checks that the
// test fails if a budget leaves its tree, or ignores backups.
//
// # Limits
//
// This package cannot stop a node in the middle of a step, or lose what was written and not synced. SIGSTOP, loss of
// power and bad disks are tested by the fault harness.
package whole
