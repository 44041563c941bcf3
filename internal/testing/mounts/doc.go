// Package mounts tests several mounts of one cluster, without a kernel. It is a test, and no part of the product.
//
// Two or three instances of package vfs, each with a real client, leases and in half of the cases write-behind, run on
// package memcluster under the fake clock of testing/synctest. A seed chooses their operations and faults. A failure
// prints the operations and the seed:
//
//	make sim SUITE=mounts RUNS=100                    # many seeds
//	make sim SUITE=mounts SEED=7                      # one seed
//	make sim SUITE=mounts-mutants                     # checks that the tests find the bugs of package mutants
//
// Goroutines run in any order, so a repeated run may take another course. Neither test covers mappings, full quotas,
// attributes other than the mode of a linked file, or files larger than a page. Two seeds of three
// run below the limits of a home directory (home_test.go).
//
// All mounts take write leases. They meet a version that no lease has ordered after an eviction, and in TestModel after
// a put by a client that is no mount.
//
// # A month in three homes
//
// TestMonth is apart from the other two. It checks that a budget for old versions refuses no write, bounds the disks,
// and leaves documents their retention: see month_test.go.
//
//	make sim SUITE=month RUNS=10
//
// It keeps three homes busy for 30 days. Each has a quota of 8 MiB, a budget of 16 MiB and seven days' retention. All
// users edit and delete texts. The first home has a checkpoint under one name, and a database. The second has numbered
// checkpoints, seven daily snapshots that retain more than the budget, and two jobs of six days. The third has a build
// loop, environments of hard links, and a daily download that exceeds the quota. The test checks these properties:
//
//   - Only the download is refused.
//   - The blocks of all homes together stay within the parity times this sum: the current files, the budgets, what has
//     ended within 21 minutes, and what snapshots retain.
//   - Each text returns six days after its deletion.
//   - Each job reads its open inputs to the end, although they have lost their names and the budget has erased them.
//
// `make check` runs 16 days of one seed. It also checks that the month fails with the limit stored in place of the
// budget, and without either.
//
// # One call at a time
//
// TestModel compares each result with a reference model:
//
//	kernel_test.go        the kernel of a mount: lookup counts, descriptors, cached sizes and pages, and /proc
//	model_test.go         the reference model: what semantics.md and changeable.md of docs/reference promise
//	conflicts_test.go     its rules for write conflicts and for the versions that readers keep
//	model_links_test.go   its rules for hard links, and the operation link(2)
//	model_leases_test.go  its rules for names under write leases, and the eviction of a writer
//	rivals_test.go        the put of a gateway over an open file, and two copies to one name
//	snapshots_test.go     named snapshots, which must show what was published when they were made
//	operations_test.go    the generator: system calls, killed processes, stalled and killed mounts
//	world_test.go         the cluster, outages during a call, and the checks of the cluster's state
//
// The model predicts each result exactly. There are three exceptions, in which the test asks the cluster what happened
// and checks that it is one of the permitted outcomes: a call that fails during an outage, the write-behind of a killed
// mount, and a close after which a changeable file may or may not be published. At the end, every content that was
// published or left unfinished must be a version of some name.
//
// Before and after a refactoring, run it with EGGS_RUNS=200, -record DIR and GOMAXPROCS=1, and compare the records.
// Results and versions repeat. About one count of requests in a hundred varies, mostly during outages.
//
// The generator avoids some cases in which the guides promise nothing; a comment explains each.
//
// TestExport has an NFS client beside an ordinary mount, with crashes, quotas, links and snapshots (export_test.go).
//
// # Concurrent calls
//
// TestSharing runs rounds of a few concurrent processes, and checks properties instead of exact results:
//
//	machine_test.go   the kernel of a mount: cached names and pages, and the locks of inodes
//	syscalls_test.go  system calls as requests: the walk of a path, its one retry after ESTALE, a late RELEASE
//	scenario_test.go  rounds and processes
//	faults_test.go    stalls, long partitions, killed mounts, failovers and a frozen cluster
//	cluster_test.go   package memcluster as the cluster
//	nodes_test.go     three whole nodes instead, whose deposed leaders stay in reach: TestSharingOnNodes
//	observer_test.go  the checks of the cluster's state
//
// In three seeds of four, every second mount streams all files, as it would large ones. Only one has a slot.
// A fault starts before, during or after a request. Each workload has its properties:
//
//	exclusive  a name has one winner, by any exclusive operation, and the others can open it; a refused close keeps
//	           its bytes
//	locks      a lock has one holder, who sees all that its predecessors wrote; an evicted one changes nothing;
//	           linked-locks is the same by any name of a file whose names change
//	rmdir      a directory in which a file is being written is not removed
//	paths      no change lands in a directory that had lost its path when the call began
//	writers    acknowledged bytes are in the file or, if it was replaced, in its snapshots
//	readers    an open file shows one version or its continuation, and none from before the last close
//	links      all names of a file show one inode with an exact count and all acknowledged bytes, while names are
//	           added, renamed, removed and replaced; a file that has replaced a name is not changed
//	ranks      writes take effect in the order of their calls, and O_RDWR descriptors read them
//	mixed      all of these at once
//
// In all of them, a call fails unexpectedly only on a mount that was killed or silent long enough to be evicted, no
// call waits much longer than for an eviction, and idle and dead mounts leave no registration. TestBudget checks what
// each operation costs, with one mount and with many.
package mounts
