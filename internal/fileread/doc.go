// Package fileread reads files for package client: it fetches their spans from the shards, reads ahead, follows blocks
// that have moved, and reports bad ones. Package blockio transfers and verifies the bytes.
//
// The content of a file id never changes, so nothing here needs a lease.
//
// Errors name their operation "client.…", since callers see them as errors of that package.
package fileread
