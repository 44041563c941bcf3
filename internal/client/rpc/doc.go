// Package rpc delivers a client's requests to the leaders of Raft groups. It owns the cluster map, one connection per
// node, and the sessions that make retries safe.
//
// It does not know what a request means, and it caches no metadata. Names, leases and write-behind belong to package
// client, and block transfers to package blockio.
//
// # Routing
//
// A Router supplies the latest cluster map: the nodes, the leaders of groups and the disks. Mounts and commands use a
// Watcher, which subscribes to any reachable node and gets deltas (watch.go); a node passes its own Router. A request
// goes to the leader of its group. Any other node redirects it, and the redirect is cached until the map changes
// (route.go).
//
// # Exactly once
//
// Every change is sent in a session of its group, with a sequence number and the lowest number that is still
// unanswered (session.go, retry.go). A retry carries the same numbers, so the group returns its first reply again. The
// outcome of an attempt decides what happens next:
//
//	a reply              applied, or refused without effect
//	Unavailable, Busy    not applied: retry with exponential backoff
//	NotLeader            not applied: retry at the node that the error names
//	Indeterminate        unknown: retry with the same numbers
//	BadSession           Indeterminate if an earlier attempt may have been applied;
//	                     otherwise retry with a new session and a new number
//	Locked               a recorded result: back off, then retry with a new number
//	any other error      rejected: Indeterminate if an earlier attempt may have been applied
//	deadline exceeded    Timeout if certainly not applied, otherwise Indeterminate
//
// With NoTimeout only the caller's context ends a call. Such a client logs when calls have waited for 30 s, and when
// none waits any more (wait.go).
//
// Errors name their operation "client.…", since callers see them as errors of that package.
package rpc
