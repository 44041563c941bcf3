// Package load counts who uses a client, and carries those counts to "eggs top".
//
// Clients count, because block connections name no user and nodes never see what caches answer. A client's Meter makes
// a report for each interval, which goes to the node whose routes the client watches. That node's Store keeps the
// newest report of each connection in memory, for wire.ListClients.
//
// A report is the client's claim. Nothing is replicated, and no limit or decision depends on it.
package load
