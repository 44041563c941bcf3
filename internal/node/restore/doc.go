// Package restore makes a data directory from a backup ([Run]), and a backup from the data directory of a stopped node
// ([Export]).
//
// A restored cluster has a new id, and a lineage that names its ancestors with their addresses and disks. Two related
// clusters must never use the same disks, so a restore fails while a relative answers, and so does the adoption of a
// disk ([DiskAdopter]). A drill is a restore without disks or peers.
//
// The package does not define the format of a backup (see package backup), and does not find the blocks that have moved
// since it was made (see package relocate).
package restore
