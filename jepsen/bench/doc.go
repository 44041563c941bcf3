// Command bench measures clusters and mounts of EggsFS on this machine, and other file systems to compare them with. It
// prints a table with every target and whether it was met. `make bench` and its suites large, peers, s3,
// interfaces, features, networks and disks run it.
//
// Rates are taken by `eggs bench`, as a process of its own, whatever the file system; those of data sets by this
// process, and those of a shared directory by four copies of it. Jobs are the commands that people use, such as tar and
// git. CPU is counted for the client, which is the calling program and its mount, and for the servers. A measurement
// that fails becomes a row that says why, and the others go on. All processes end with the run, and their data is
// removed.
//
// No target is a speed of one machine. This build, a baseline and other file systems take turns (turns.go), and the
// targets are ratios between them (targets.go). The table shows the median of the trials.
//
// The part features compares nothing. It counts what each row of features_rows.go costs for each file or directory.
//
// Compared file systems run as users install them: on several hosts, and EggsFS with TLS and in a home (home.go).
// The set-up of the others is written for SeaweedFS 4.18, versitygw 1.8.0, and Ceph 16.2 from Debian's packages
// ceph-mon, ceph-osd, ceph-mds, ceph-fuse and ceph-common.
package main
