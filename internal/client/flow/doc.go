// Package flow is the flow control of a client's block transfers. It decides when a transfer may start, and whether one
// that takes long has failed. It moves no bytes; package blockio does. docs/internals/client.md has the rule for
// overload.
//
// # Windows
//
// Each disk has one window for reads and one for writes. It admits as many bytes as that disk delivers within a target
// delay (window.go). The windows of all disks behind one link therefore add up to what the link delivers in that time,
// wherever the link is. A disk that hangs or is slow fills only its own window. Users take turns in a window.
//
// # Progress
//
// One timer asks the kernel about the connections of all transfers (monitor.go). A transfer whose bytes move has no
// deadline. A silent one has stalled, unless overload explains its silence. Behind a relay the kernel sees no
// progress of a write, so the node reports it.
//
// # Slow nodes
//
// The rates of reads from each node tell a node with a slow link from a full link of the client (rates.go).
package flow
