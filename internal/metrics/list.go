package metrics

// Type says what a metric's value means.
type Type int

// The types of metrics.
const (
	Gauge   Type = iota // how it is now
	Counter             // it only grows
	Timing              // a histogram of seconds
)

// Metric is one of the list. Its name, labels and meaning stay: others' dashboards use them.
type Metric struct {
	Name   string
	Help   string
	Type   Type
	Labels []string
}

// String returns the name, for expressions.
func (m *Metric) String() string { return m.Name }

// family is the metrics of one program.
type family []*Metric

func (f *family) add(t Type, name, help string, labels []string) *Metric {
	m := &Metric{Name: "eggsfs_" + name, Help: help, Type: t, Labels: labels}
	*f = append(*f, m)
	return m
}

func (f *family) gauge(name, help string, labels ...string) *Metric {
	return f.add(Gauge, name, help, labels)
}

func (f *family) counter(name, help string, labels ...string) *Metric {
	return f.add(Counter, name, help, labels)
}

func (f *family) timing(name, help string, labels ...string) *Metric {
	return f.add(Timing, name, help, labels)
}

var ofNode, ofMount, ofGateway family

// OfNode returns all metrics of a node.
func OfNode() []*Metric { return ofNode }

// OfMount returns all metrics of a mount.
func OfMount() []*Metric { return ofMount }

// OfGateway returns all metrics of a gateway of S3.
func OfGateway() []*Metric { return ofGateway }

// A node, and its replicas of groups.
var (
	NodeReady = ofNode.gauge("node_ready",
		"1 when its replicas are caught-up voters and its disks serve")
	GroupsLed  = ofNode.gauge("node_groups_led", "groups that this node leads")
	GroupsHeld = ofNode.gauge("node_groups_held", "groups that this node holds a replica of")
	Leaderless = ofNode.gauge("node_groups_leaderless",
		"groups held here that have no leader known here")
	Memory     = ofNode.gauge("node_resident_bytes", "resident memory")
	ClockWrong = ofNode.gauge("node_clock_wrong", "1 when its clock differs from the others', or may do")
	DataFree   = ofNode.gauge("node_data_free_bytes", "room for log and state, in the data folder")
	DataShort  = ofNode.gauge("node_data_short",
		"1 when that is too little, as the cluster's status says, too")
	BackupAge = ofNode.gauge("backup_age_seconds",
		"age of the newest automatic backup in this node's backup folder; absent while there is none")
	BackupFailing = ofNode.gauge("backup_failing",
		"1 when this node's automatic backup has failed or is overdue; absent without --backup-dir")
	NodesDown = ofNode.gauge("nodes_down", "members of the cluster that this node does not reach")
	NodesLost = ofNode.gauge("nodes_lost", "nodes that were declared lost and whose replicas are not replaced yet")
	Health    = ofNode.gauge("cluster_health",
		"the verdict of eggs status: 0 healthy, 1 degraded, 2 unavailable; on nodes with a replica of the coordinator")
	Clients = ofNode.gauge("clients",
		"clients that this node tells of the cluster; each has chosen one node")
	NarrowSpans = ofNode.gauge("narrow_spans",
		"spans narrower than their policy, in the shards that this node leads")
	ApplyLag        = ofNode.gauge("group_apply_lag_entries", "committed but not yet applied here", "group")
	Applied         = ofNode.gauge("group_applied_entries", "index of the last entry applied here", "group")
	RunningTransact = ofNode.gauge("cdc_running_transactions",
		"transactions under way; on the coordinator's leader only")
	QueuedTransact = ofNode.gauge("cdc_queued_transactions",
		"transactions waiting; on the coordinator's leader only")
)

// Requests to a node. A failure is what the node could not do; a refusal, such as of a name that exists, is none.
var (
	RequestTime = ofNode.timing("request_seconds",
		"requests to shards and the coordinator; kind is query or change", "kind", "method")
	RequestFailures = ofNode.counter("request_failures_total", "requests to shards and the coordinator that failed",
		"kind", "method")
	CommitTime = ofNode.timing("commit_seconds",
		"from an entry's proposal by this node until it is applied")
	CommitFailures = ofNode.counter("commit_failures_total",
		"proposals that failed, or whose outcome is unknown")
	BlockTime = ofNode.timing("block_request_seconds",
		"requests for blocks, with their transfer", "method")
	BlockFailures = ofNode.counter("block_request_failures_total", "requests for blocks that failed", "method")
	BlockConns    = ofNode.gauge("block_connections", "connections for blocks")
)

// A node's disks.
var (
	DiskCapacity = ofNode.gauge("disk_capacity_bytes", "size of the disk", "disk")
	DiskFree     = ofNode.gauge("disk_free_bytes", "room for blocks, less the reserve", "disk")
	DiskBlocks   = ofNode.gauge("disk_blocks", "blocks on the disk", "disk")
	DiskFailed   = ofNode.gauge("disk_failed", "1 when the disk does not serve", "disk")

	DiskCalls = ofNode.counter("disk_calls_total",
		"reads, writes and syncs that the disk did", "disk", "class", "call")
	DiskSeconds = ofNode.counter("disk_call_seconds_total", "how long reads, writes and syncs took",
		"disk", "class", "call")
	DiskRead     = ofNode.counter("disk_read_bytes_total", "bytes of blocks read", "disk")
	DiskWritten  = ofNode.counter("disk_written_bytes_total", "bytes of blocks written", "disk")
	DiskBadReads = ofNode.counter("disk_bad_reads_total",
		"reads that met a wrong checksum, or that the disk could not do", "disk")
)

// The care that a node takes of blocks.
var (
	RepairedBlocks = ofNode.counter("upkeep_repaired_blocks_total", "blocks made anew")
	RepairedBytes  = ofNode.counter("upkeep_repaired_bytes_total", "bytes of them")
	RebuiltBlocks  = ofNode.counter("upkeep_rebuilt_blocks_total", "of them, rebuilt from parity")
	RepairFailures = ofNode.counter("upkeep_repair_failures_total", "attempts to repair a file that failed")
	LostSpans      = ofNode.counter("upkeep_lost_spans_total",
		"times that too few good blocks of a span were in reach")
	SpreadSpans = ofNode.counter("upkeep_spread_spans_total",
		"spans that crowded a failure domain and were spread again")
	RepairQueue  = ofNode.gauge("upkeep_repair_queue_files", "files that the present round has to look at")
	UsageReports = ofNode.counter("upkeep_usage_reports_total",
		"directories whose parents were told what they have")
	UsageRequests = ofNode.counter("upkeep_usage_requests_total",
		"requests that this took, each an entry in a log")
	ScrubbedBlocks  = ofNode.counter("upkeep_scrubbed_blocks_total", "blocks that disks verified")
	ScrubbedBytes   = ofNode.counter("upkeep_scrubbed_bytes_total", "bytes of them")
	ScrubBadBlocks  = ofNode.counter("upkeep_scrub_bad_blocks_total", "blocks that were missing or wrong")
	ScrubPassesDone = ofNode.counter("upkeep_scrub_passes_total",
		"passes over all files of the shards led here")
)

// A mount.
var (
	MountTime      = ofMount.timing("mount_request_seconds", "requests of the kernel", "operation")
	MountRead      = ofMount.counter("mount_read_bytes_total", "bytes that the kernel read by the mount")
	MountWritten   = ofMount.counter("mount_written_bytes_total", "bytes that the kernel wrote")
	MountCacheHits = ofMount.counter("mount_cache_hits_total", "reads that the cache answered")
	MountCacheMiss = ofMount.counter("mount_cache_misses_total",
		"reads of files in the cache that asked the cluster")
	MountCacheOpens = ofMount.counter("mount_cache_kernel_opens_total",
		"files opened whose copy the kernel reads by itself, without the mount")
	MountBehind = ofMount.gauge("mount_changes_behind",
		"changes that were answered and are not durable yet")
	MountHedged = ofMount.counter("mount_hedged_reads_total",
		"reads whose disk was late, so that others were asked, too")
	MountRebuilt = ofMount.counter("mount_rebuilt_reads_total", "reads that needed parity")
	MountRetries = ofMount.counter("mount_retries_total", "attempts of requests after the first")
	MountBad     = ofMount.counter("mount_bad_blocks_total", "blocks found missing or with a wrong checksum")
	MountSent    = ofMount.counter("mount_sent_bytes_total",
		"bytes of blocks sent to disks, parity included")
	MountReceived = ofMount.counter("mount_received_bytes_total", "bytes of blocks received from disks")
)

// A gateway of S3.
var (
	S3Requests = ofGateway.counter("s3_requests_total",
		"requests by S3's names; outcome is ok, refused (the client's fault) or failed", "operation", "outcome")
	S3Time = ofGateway.timing("s3_request_seconds",
		"from a request's head until its answer begins, so with an upload and without a download", "operation")
	S3Running  = ofGateway.gauge("s3_running_requests", "requests whose answer has not begun")
	S3Received = ofGateway.counter("s3_received_bytes_total", "bytes of requests, without their heads")
	S3Sent     = ofGateway.counter("s3_sent_bytes_total", "bytes of answers, without their heads")
)

// Sink takes the values of metrics, with one label for each that the metric has.
type Sink interface {
	Value(m *Metric, v float64, labels ...string)
	Durations(m *Metric, c Counts, labels ...string)
}
