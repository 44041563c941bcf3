// Package membership decides whether an operator may stop, drain, remove or give up a node or a disk, and records the
// change at the coordinator if so. These checks are all that keeps such a change from losing data or a majority: the
// coordinator records what it is told.
//
// All decisions are methods of a View, a snapshot of the coordinator's facts and the nodes' status reports:
//
//	CheckStop                       whether nodes can be stopped without an outage; it changes nothing
//	DrainNode, DrainDisk            start or cancel a drain
//	NodeRemainder, DiskRemainder    what a drain still waits for
//	RemoveNode, RetireDisk          remove a member that no group and no file needs
//	DeclareNodeLost, RetireLostDisk give up a member and its data, after counting the files that depend on it
//
// A change that is not safe fails with a Refusal, which has a Reason. What can't be determined, such as the files of a
// shard without a majority, never counts as safe. A check reserves nothing, so two operators can still get in each
// other's way.
//
// The package is an ordinary user of client, and prints nothing. It moves no replicas and no blocks: the nodes do that
// when they see the recorded change. Nor does it retire silent disks automatically, which is up to the nodes too.
package membership
