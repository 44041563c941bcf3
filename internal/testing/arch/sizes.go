package arch

// Limits of size. A longer file has more than one job, a longer function must be read twice, and a longer line is not
// read at all. They do not hold for generated files and tests. Tables may be listed in Long, with a reason.
const (
	MaxFileLines = 600
	MaxFuncLines = 90
	MaxColumns   = 120
)

// Long lists files that may be longer, with the reason.
var Long = map[string]string{
	"internal/testing/released/api.go": "generated: a line for each exported name",
}

// MaxFields limits a hand-written struct, unless it is a test's.
const MaxFields = 30

// Ceiling is the number of fields that a large struct may have.
type Ceiling struct {
	Fields int
	Reason string
}

// LargeTypes has the ceilings of structs that exceed MaxFields. A ceiling may be lowered but not raised, and must be
// removed once the struct is within the limit.
var LargeTypes = map[string]Ceiling{
	"fuse.Config":                   {34, "a field per option of a mount"},
	"internal/raft/raftgroup.Group": {35, "the state of one replica; not split yet"},
	"internal/raft/raftgroup.peer":  {33, "connection and failure detector share a lock"},
}
