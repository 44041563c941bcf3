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
// # Five years
//
// TestYears leaves a cluster alone that is 75 % full. years_faults_test.go has the incidents and the operator, and
// years_properties_test.go what is checked. A run that fails leaves its logs in run/years/SEED.
//
//	make sim SUITE=years RUNS=20 FROM=1000
//	make sim SUITE=years SEED=7
//	EGGS_YEARS_SHORT=1 make sim SUITE=years SEED=4   # at the length of make check
//
// # Files in use
//
// Both tests have a job (job_test.go): a mount with a write-once stream, a synced write-once file, a log and a file
// that is changed in place, and a slow upload. They stay open across the steps of TestModel until a restore, and across
// each incident of TestYears.
//
// # Limits
//
// This package cannot stop a node in the middle of a step, or lose what was written and not synced. SIGSTOP, loss of
// power and bad disks are tested by the fault harness.
package whole
