// Package acceptance checks a cluster that the harness has not started, while its operator causes faults.
//
// A run works in a new directory of the cluster. It records the outages that the status shows, and adds each written
// file to a local ledger. When all nodes and disks are back, it has the disks verify every block of those files, and
// reads them. Verify does that again from the ledger alone.
//
// The nodes may rebuild a damaged block before the run looks at it. So the run also fails if a disk's own count of bad
// blocks has grown.
//
// A disk passes only on evidence: verified blocks that it acknowledged shortly before a cut, which is an outage of its
// node that ends with a new process. Half of the bytes are large files, since small ones go to flash and into segments.
//
// The numbers of operations and files are limited, so a longer run is slower, and takes no more memory.
//
// # Ledger, version 1
//
// The file ledger.jsonl has a JSON object (the type record) on each line. The first describes the run. Records are
// appended and synced one by one, so a power loss can damage only the last ones. Those are skipped.
package acceptance
