package arch

// Limits of size. A longer file has more than one job, a longer function must be read twice, and a longer line is not
// read at all. They do not hold for generated files and tests.
const (
	MaxFileLines = 600
	MaxFuncLines = 90
	MaxColumns   = 120
)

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
	"fuse.Config":                       {42, "a field per option of a mount"},
	"blockd.service":                    {33, "one part per job of a disk"},
	"client.Attr":                       {34, "released API"},
	"client.pathStep":                   {35, "it embeds Attr"},
	"client.pendingAttrs":               {43, "it embeds Attr"},
	"client.writer":                     {31, "not split yet"},
	"internal/blockstore/segment.Store": {41, "not split yet"},
	"internal/mount/vfs.file":           {53, "the content, attributes and lease of an open file"},
	"internal/node.Node":                {36, "a field per subsystem"},
	"internal/node/datadir.Identity":    {32, "a stored format"},
	"internal/node/web.page":            {32, "a field per part of the status page"},
	"internal/testing/memcluster.World": {31, "a whole cluster"},
	"internal/testing/sim.World":        {33, "a whole cluster"},
	"internal/raft/raftgroup.Group":     {35, "the state of one replica; not split yet"},
	"internal/raft/raftgroup.peer":      {33, "connection and failure detector share a lock"},
}
