// Package diskqueue schedules the requests of one disk: clients before repair before scrub.
//
// Requests of clients never wait here. They are only counted, with one atomic operation at each end.
//
// Repair and scrub each have a rate, and their requests are admitted in order of arrival. A request whose rate allows
// it to start still waits while one of a higher priority is in progress, but not for ever: on a disk that is always
// busy, repair gets half of its rate and scrub three quarters. So neither starves, and a stalled client blocks nothing.
//
// Rates are in bytes per second. On a spinning disk a seek counts as the bytes that the disk could have transferred
// meanwhile, so a rate is a share of the disk's time whatever the size of the blocks.
//
// A spinning disk does not interrupt the read of a block. So repair and scrub each read one block at a time (Sweep).
//
// The package does no I/O, and runs on the fake clock of testing/synctest.
package diskqueue
