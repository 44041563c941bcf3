// Package slowdisk emulates hard disks of 20 TB and 7,200 rpm. It needs root, FUSE, the loop driver and mkfs.xfs.
//
// A disk is a loop device with direct I/O, the scheduler mq-deadline and a real XFS. FUSE serves its backing file,
// keeps the data in memory and delays each request as a drive would.
//
// The model has one head, seek and rotation, a transfer rate, reordering by shortest positioning time, read-ahead for
// one stream, and a volatile write cache with its flush. It has no zones, no read cache for several streams, no
// non-volatile cache and no power loss. It is fitted to data sheets (mechanics.go), and was compared with no real disk.
//
// A disk's dilation is the real seconds that a modelled second takes. Above 1, it lets a small machine keep the queues
// of several disks full. 0 turns the delays off.
//
// # Cleaning up
//
// The settings of a loop device outlast its use. So each disk gets a new device, which is removed afterwards, and no
// existing device is changed.
//
// A process that waits for a block device can't be killed. So the FUSE server is a child process that never uses its
// own disks: it can always end, and the kernel then fails their requests. When its parent ends without Close, it
// replaces itself with a sweeper, which removes the mounts and the devices. If both are killed, or an orphan keeps a
// disk open, the next Start removes what is left.
package slowdisk
