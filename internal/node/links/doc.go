// Package links finds nodes whose network link is slow, loses packets, or drops large ones. It only reports: clients
// avoid slow nodes by their own measurements.
//
// Each node watches one peer, the next by id, so the cost per node is the same in a cluster of any size. It probes that
// peer and then another, the reference. Both probes cross its own link, so a difference lies with the peer. Passive
// measurements can't tell that: a slow node holds the traffic of all others down to its own rate.
//
// A round counts the retransmissions of some small echoes, and sends a few packets of full size. It measures rates only
// if blocks have moved since the last measurement, or if the peer is suspected.
// judge.go has the rules that keep load and distance from counting as faults.
//
// # Protocol
//
// A probe is a TLS connection with the cluster's key and the protocol name ALPN. Released nodes refuse that name, and
// are left out. The caller sends requests of one byte. Numbers have 8 bytes, little-endian.
//
//	'e'                     the answer is the same byte
//	'c'                     the answer is a sample: clock, block bytes, bytes sent and received, retransmissions
//	'd' padding             16 KiB with the first byte; no answer
//	'r' nanoseconds bytes   the roles swap for a burst within these limits: 'd' repeatedly, then 'e'. After the answer
//	                        follow the burst's bytes, its duration, and the time for which bytes were in flight
package links
