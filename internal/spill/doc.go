// Package spill keeps data that may not fit in memory: external merge sorts of records and of strings, and a byte
// buffer. All use a fixed amount of memory, and a temporary file only for what exceeds it.
//
// A temporary file is unlinked as soon as it is created, so none is left when the process ends in any way.
//
// # Errors
//
// The first failure of any file is recorded in the Dir. From then on records are dropped and readers end early, so a
// caller must check Dir.Err before it acts on what it has read, or has not read.
//
// # Format
//
// A Sorter's file is a sequence of sorted runs. Each word of a record is a signed varint: the difference from the same
// word of the record before. The position and the CRC-32C of each run stay in memory. In the runs of
// Strings each string is stored as length(4), content and CRC-32C(4).
package spill
