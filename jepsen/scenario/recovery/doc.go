// Package recovery tests how a cluster recovers from one kind of fault at a time: killed nodes, lost and full disks,
// wrong clocks, bad input and bugs. It also restores backups, and drives the status page in Chromium.
package recovery
