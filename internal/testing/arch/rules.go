package arch

// Rule says which packages of this module a package may import. Test files may import any.
type Rule struct {
	Package string   // its folder, from the module's root; "x/..." is x and everything below it
	May     []string // folders; "*" is every package but fuse and the commands
	Reason  string
}

// Rules is the import table. A new import of a package is a one-line diff here, with its reason.
var Rules = []Rule{
	{"eggs", nil, "ids, kinds and limits; standard library only"},
	{"internal/blockstore/disk", []string{"eggs"}, "one disk's folder; eggs, the standard library and x/sys"},
	{"internal/blockstore/segment", []string{"eggs", "internal/blockstore/disk"}, "small blocks of one disk; it knows no protocol"},
	{"internal/blockstore/diskqueue", []string{"eggs"}, "decides when a request begins; it does no I/O"},
	{
		"internal/blockstore/scrub",
		[]string{"eggs", "wire", "internal/blockstore/diskqueue", "internal/backoff"},
		"one disk verifies itself; it knows no format of blocks, and repairs nothing",
	},
	{"internal/model/auth", []string{"eggs"}, "keys know no protocol"},
	{"docs/runbook", nil, "the pages, for the status page"},
	{"internal/display", []string{"eggs"}, "text for people; it knows no protocol"},
	{"internal/testing/arch", []string{"internal/testing/patch"}, "knows the source as text only"},
	{"internal/procs", nil, "starts programs; it knows nothing inside them"},
	{"internal/testing/patch", nil, "knows the source as text only"},
	{"internal/testing/seed", nil, "randomness for the tests of every package"},
	{"internal/testing/wait", nil, "polling for the tests of every package"},
	{"internal/testing/ports", nil, "loopback ports for the tests of every package"},
	{"internal/testing/require", nil, "one assertion for the tests of every package"},
	{"internal/testing/bubble", nil, "a fake clock for the tests of every package"},
	{"internal/testing/programs", nil, "builds the executables for tests"},
	{"internal/testing/memnet", nil, "a network in memory; it knows no protocol"},
	{"internal/testing/mutants/...", []string{"internal/testing/mutants", "internal/testing/patch"}, "planted bugs"},
	{"internal/testing/whole", []string{"*"}, "a whole cluster on a fake clock, for tests"},
	{
		"internal/testing/bigshard",
		[]string{"eggs", "wire", "raftshard", "internal/raft/statestore"},
		"the state of a large shard, for tests",
	},
	{"internal/testing/mounts", nil, "only tests: several mounts against a reference model"},
	{"internal/testing/sim", []string{"*"}, "the metadata's real code, on a fake clock"},
	{
		"internal/testing/fstest",
		[]string{"eggs", "client", "wire", "internal/testing/wait", "internal/testing/require"},
		"a file system in memory, for tests",
	},
	{
		"internal/testing/released",
		[]string{".", "client", "eggs", "wire", "internal/model/auth", "internal/client/registration", "internal/model/share"},
		"a program of the release, as far as the compiler sees it",
	},
	{"internal/testing/released/record", nil, "reads what the compiler wrote"},
	{"wire", []string{"eggs"}, "what crosses a socket or enters a log"},
	{"internal/model/erasure", []string{"eggs"}, "arithmetic only"},
	{"internal/raft/raftlog", []string{"eggs"}, "entries, terms and votes on disk; it knows no state"},
	{"internal/raft/logarchive", []string{"eggs"}, "truncated entries on disk; it does not know who needs them"},
	{"internal/raft/statestore", []string{"eggs"}, "state machines on disk; it knows no log file"},
	{
		"internal/raft/raftgroup",
		[]string{"eggs", "wire", "internal/raft/raftlog", "internal/raft/logarchive", "internal/raft/statestore", "internal/blockstore/disk"},
		"a group does not know what it replicates",
	},
	{"internal/model/safety", []string{"eggs", "wire", "internal/backoff"}, "definitions and counts; it repairs nothing"},
	{"internal/raft/mesh", []string{"eggs", "wire"}, "decides which nodes talk to each other; does no I/O"},
	{"gossip", []string{"eggs", "wire"}, "spreads hints; it owns no fact"},
	{
		"raftshard",
		[]string{
			"eggs", "wire", "internal/raft/statestore", "internal/model/auth", "internal/model/lease", "internal/model/safety",
			"internal/spill", "internal/model/blockswap",
		},
		"knows no other shard",
	},
	{
		"cdc",
		[]string{"eggs", "wire", "internal/raft/statestore"},
		"talks to shards through its own interface",
	},
	{
		"blockd",
		[]string{
			"eggs", "wire", "internal/model/auth", "internal/blockstore/disk", "internal/blockstore/segment", "internal/metrics",
			"internal/blockstore/diskqueue", "internal/blockstore/scrub", "internal/backoff",
		},
		"knows no metadata",
	},
	{
		"client",
		[]string{
			"eggs", "wire", "internal/model/erasure", "internal/model/auth", "internal/model/lease", "internal/model/safety",
			"internal/client/health", "internal/client/rpc", "internal/client/blockio", "internal/client/registration", "internal/client/quota",
			"internal/client/fileread", "internal/client/backlog", "internal/client/blocklease", "internal/model/delta", "internal/model/blockswap",
			"internal/client/cut", "internal/model/fileattr", "internal/model/share",
		},
		"knows no code of the servers",
	},
	{"internal/model/fileattr", []string{"eggs", "wire"}, "formats of attributes; it sends nothing"},
	{"internal/model/share", []string{"eggs", "wire", "internal/model/fileattr"}, "decides what is shared; it knows no writer"},
	{
		"internal/client/registration",
		[]string{"eggs", "wire", "internal/model/lease", "internal/client/rpc"},
		"where a client writes or locks; it knows no file content",
	},
	{
		"internal/client/fileread",
		[]string{"eggs", "wire", "internal/model/erasure", "internal/client/rpc", "internal/client/blockio"},
		"reads files by their ids; it knows no leases",
	},
	{
		"internal/client/blockio",
		[]string{"eggs", "wire", "internal/model/erasure", "internal/client/rpc"},
		"transfers blocks; it knows no metadata",
	},
	{
		"internal/client/rpc",
		[]string{"eggs", "wire", "internal/model/auth", "internal/model/delta"},
		"delivers requests; it does not know what they mean",
	},
	{"internal/model/delta", []string{"eggs", "wire"}, "differences of the map and the facts; it does no I/O"},
	{"internal/client/health", []string{"eggs", "wire", "internal/model/safety", "internal/display"}, "pure; it sends no requests"},
	{"internal/testing/memcluster", []string{"*"}, "a cluster in memory, for tests"},
	{"internal/model/blockswap", []string{"eggs", "wire", "internal/model/erasure"}, "the requests of a swap; it reads no blocks"},
	{"internal/client/blocklease", []string{"eggs", "wire", "internal/client/rpc"}, "leased block ids; it knows no files"},
	{"internal/model/lease", []string{"eggs", "wire"}, "promises only; it knows no network and no state"},
	{"internal/client/quota", []string{"eggs"}, "counts what a client adds to quotas; it knows no network and no names"},
	{
		"internal/client/backlog",
		[]string{"eggs", "wire", "internal/model/lease"},
		"bounds and orders the uploads of write-behind; it sends no requests",
	},
	{"internal/backoff", nil, "pauses only; it does not know for what"},
	{"internal/maintenance/clusterfacts", []string{"eggs", "wire", "client"}, "reads what the coordinator owns"},
	{
		"internal/maintenance/gc",
		[]string{"eggs", "wire", "client", "internal/maintenance/clusterfacts", "internal/backoff", "internal/display"},
		"an ordinary user, no back door",
	},
	{
		"internal/maintenance/repair",
		[]string{
			"eggs", "wire", "client", "internal/maintenance/clusterfacts", "internal/backoff", "internal/model/safety", "internal/model/share",
			"internal/maintenance/treewalk", "internal/model/placement", "internal/client/blockio", "internal/model/erasure",
		},
		"an ordinary user, no back door",
	},
	{
		"internal/maintenance/relocate",
		[]string{
			"eggs", "wire", "client", "internal/backoff", "internal/model/blockswap", "internal/model/erasure", "internal/spill",
		},
		"finds moved blocks after a restore; it copies and repairs nothing",
	},
	{"internal/spill", []string{"eggs"}, "sorts and buffers in temporary files; it does not know what"},
	{
		"internal/client/cut",
		[]string{"eggs", "wire", "internal/client/rpc", "internal/backoff"},
		"pins all groups at one moment; it does not know what they store",
	},
	{"internal/maintenance/treewalk", []string{"eggs", "client"}, "lists directories; it changes nothing"},
	{"internal/maintenance/usage", []string{"eggs", "wire", "client", "internal/backoff"}, "an ordinary user, no back door"},
	{
		"internal/maintenance/fsck",
		[]string{"eggs", "wire", "client", "internal/maintenance/repair", "internal/backoff", "internal/client/cut", "internal/spill"},
		"an ordinary user, no back door",
	},
	{
		"internal/maintenance/backup",
		[]string{"eggs", "wire", "client", "internal/backoff", "internal/spill"},
		"keys and values, whatever they mean",
	},
	{
		"internal/maintenance/salvage",
		[]string{"eggs", "wire", "cdc", "raftshard", "internal/raft/statestore", "internal/maintenance/backup", "internal/maintenance/fsck"},
		"a backup from a stopped node's replicas; it knows no network and no log file",
	},
	{"internal/metrics", []string{"eggs"}, "names and counts; it knows nothing that is counted"},
	{"internal/metrics/expose", []string{"internal/metrics"}, "Prometheus' format"},
	{"internal/metrics/alerts", []string{"internal/metrics", "eggs"}, "what Prometheus and Grafana make of metrics"},
	{
		"internal/node/web",
		[]string{
			"eggs", "wire", "client", "internal/metrics/...", "internal/model/safety",
			"internal/display", "internal/client/health", "docs/runbook",
		},
		"an ordinary client of the cluster",
	},
	{".", []string{"eggs", "client"}, "what programs import: the client by names of io/fs"},
	{"internal/mount/filecache", []string{"eggs", "internal/blockstore/disk"}, "copies by a key; it knows no kernel and no network"},
	{"internal/mount/procfs", nil, "reads /proc; it knows neither FUSE nor the cluster"},
	{
		"internal/mount/spool",
		[]string{"eggs", "client", "internal/model/erasure", "internal/model/share"},
		"the bytes of an open file, in pooled buffers; it knows neither FUSE nor names",
	},
	{"internal/mount/mountctl", nil, "what the command line asks a mount; standard library and x/sys"},
	{
		"internal/mount/vfs",
		[]string{
			"eggs", "client", "internal/mount/filecache", "internal/mount/procfs", "internal/mount/spool", "internal/model/share",
			"internal/model/fileattr",
		},
		"the semantics of a mount; it knows no FUSE library",
	},
	{
		"fuse",
		[]string{
			"eggs", "client", "internal/mount/filecache", "internal/mount/mountctl", "internal/metrics", "internal/mount/procfs",
			"internal/mount/spool", "internal/mount/vfs",
		},
		"uses client, and never wire",
	},
	{"internal/node/authz", []string{"eggs", "wire", "internal/model/auth"}, "checks requests against roles; it executes none"},
	{"internal/model/placement", []string{"eggs", "wire"}, "decides where replicas and blocks go; does no I/O"},
	{"internal/node", []string{"*"}, "the only package that knows all others"},
	{"internal/coredump", nil, "one system call, for the programs that hold a key"},
	{
		"cmd/eggsnode",
		[]string{"internal/node", "internal/display", "internal/coredump", "eggs"},
		"flags, Config, Start, signal, Close",
	},
	{
		"cmd/eggsfuse",
		[]string{"fuse", "client", "eggs", "internal/display", "internal/coredump", "internal/metrics/..."},
		"flags, Config, Mount, signal",
	},
	{"cmd/eggsfs", nil, "eggsfuse under the name of the file system"},
	{
		"cmd/eggs",
		[]string{
			".", "client", "internal/maintenance/gc", "internal/maintenance/repair", "internal/maintenance/clusterfacts", "internal/maintenance/fsck",
			"internal/model/safety", "internal/maintenance/backup", "internal/procs", "internal/mount/mountctl", "internal/metrics", "eggs",
			"wire", "internal/display", "internal/backoff", "internal/client/health", "internal/maintenance/treewalk",
		},
		"one file a verb",
	},
	{"internal/client/history", []string{"client", "eggs", "wire"}, "edits the histories of names as an ordinary client"},
	{
		"cmd/eggss3/...",
		[]string{
			"client", "eggs", "internal/display", "internal/backoff", "internal/client/history", "internal/model/share",
			"internal/coredump", "internal/metrics/...",
			"cmd/eggss3/...",
		},
		"S3 over the client library, in a module of its own for its many dependencies",
	},
	{
		"cmd/eggsjepsen",
		[]string{"jepsen/...", "eggs", "internal/testing/mutants", "internal/testing/patch"},
		"runs the harness",
	},
	{
		"jepsen/...",
		[]string{"client", "eggs", "internal/procs", "internal/testing/ports", "jepsen/..."},
		"a black box on the real binaries",
	},
}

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
	"fuse.Config":                   {35, "a field per option of a mount"},
	"internal/node.Node":            {58, "connects all parts of a server; not split yet"},
	"internal/raft/raftgroup.Group": {35, "the state of one replica; not split yet"},
	"internal/raft/raftgroup.peer":  {33, "connection and failure detector share a lock"},
}
