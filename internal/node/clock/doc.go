// Package clock gives a node the time that it writes into log entries, and detects wrong clocks (ADR 5).
//
// The time follows the wall clock, except that forward jumps are held back until they are confirmed. [Clock.Watch]
// compares the wall clock with the median of the other nodes' clocks. A node whose clock is wrong uses that median
// instead, and hands its leaderships over. Garbage collection pauses while the clock of any metadata node is in doubt.
//
// The package never sets the machine's clock.
package clock
