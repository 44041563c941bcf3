// Package procfs inspects the processes that use a mount, through /proc: which of them have a file open or mapped, how
// they are related, which system call they are in, and whether they are terminating.
//
// FUSE does not tell a file system whether a close is the last one, or whether the caller was killed. The mount derives
// both from these answers. The package only reports: it knows neither FUSE nor the cluster, and does not decide when a
// file is published.
//
// Process and thread ids are those of the mount's pid namespace. An answer may be out of date when it is returned.
//
// Reading /proc/PID/maps, stat or fd can block on a process that is itself waiting for the mount. A request handler
// avoids that deadlock by running such reads through Query.
package procfs
