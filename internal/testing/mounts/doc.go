// Package mounts tests several mounts of one cluster against a reference model, without a kernel. It is a test, and no
// part of the product.
//
// Two or three instances of package vfs, each with a real client, leases and in half of the cases write-behind, run on
// package memcluster under the fake clock of testing/synctest. A seed chooses their operations and faults:
//
//	kernel_test.go      the kernel of a mount: lookup counts, descriptors, cached sizes and pages, and /proc
//	model_test.go       the reference model: what docs/guide/mount.md and docs/guide/changeable.md promise
//	operations_test.go  the generator: system calls, killed processes, stalled and killed mounts
//	world_test.go       the cluster, outages during a call, and the checks of the cluster's state
//
// Operations run one at a time, so the model predicts each result exactly. There are three exceptions, in which the
// test asks the cluster what happened and checks that it is one of the permitted outcomes: a call that fails during an
// outage, the write-behind of a killed mount, and a close after which a changeable file may or may not be published.
// At the end, every content that was published or left unfinished must be a version of some name.
//
// A failure prints the operations and the seed:
//
//	make sim-mounts RUNS=1000   # many seeds
//	make sim-mounts SEED=7      # one seed
//	make sim-mounts-mutants     # checks that the test finds each bug of mutants.Mounts
//
// Goroutines run in any order, so a repeated run may take another course after one of the three exceptions.
//
// The test does not cover concurrent calls, locks, mappings, attributes, files larger than a page, or the kernel's
// cache of names. The generator also avoids some cases in which mounts are known to lose data or the guides promise
// nothing; a comment explains each.
package mounts
