// Package cut pins a consistent state of all groups on the nodes, and tracks where it can be read. It also reads the
// present state of whole groups, for checks. It does not know what the state means.
//
// # Consistency
//
// Only the coordinator's transactions change two groups. Take reads the number of the next transaction twice, with none
// unfinished the first time. If both are the same, then any state that a group had between the two reads fits any state
// that another had. Pausing the transactions only makes that likely.
//
// # Replicas
//
// Each leader pins a linearizable view, and names its index. The other voters then pin theirs, of that entry or a later
// one. A view of the same entry is the same state, whenever it is reported. A later one counts only if it is reported
// before the second read. So the views of one group may differ, and a reader that changes to another one starts the
// group over.
//
// A node drops its views when it restarts or loses the connection. The cut is lost when that has happened to all
// replicas of a group that is still to be read.
package cut
