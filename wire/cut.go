package wire

// The kinds of edges in Survey.link_kinds.
const (
	LinkCurrent = 0
	LinkPast    = 1 // a snapshot edge that owns its file
	LinkLocked  = 2 // a current one, held by a transaction
)
