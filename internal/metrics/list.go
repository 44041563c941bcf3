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
		"groups with a replica on this node whose leader is unknown or down")
	Memory     = ofNode.gauge("node_resident_bytes", "resident memory")
	ClockWrong = ofNode.gauge("node_clock_wrong", "1 when the node's clock is or may be skewed")
	DataFree   = ofNode.gauge("node_data_free_bytes", "free space in the data directory, for the Raft log and metadata")
	DataShort  = ofNode.gauge("node_data_short",
		"1 when the data directory is low on free space")
	DataStalled = ofNode.gauge("node_data_stalled",
		"1 when a sync in the data directory has been waiting for 10 s")
	ReplicaStopped = ofNode.gauge("node_replica_stopped",
		"1 for each replica that a bug has stopped; the entry is 0 if the bug was not in applying one",
		"group", "entry", "function")
	GroupsStopped = ofNode.gauge("node_groups_stopped",
		"groups that have lost their majority to bugs, as far as this node knows")
	Bugs      = ofNode.counter("node_bugs_total", "panics and hangs that the node has survived")
	BackupAge = ofNode.gauge("backup_age_seconds",
		"age of the newest automatic backup in this node's backup folder; absent while there is none")
	BackupFailing = ofNode.gauge("backup_failing",
		"1 when this node's automatic backup has failed or is overdue; absent if it makes none")
	NodesDown = ofNode.gauge("nodes_down", "cluster members that are unreachable from this node")
	NodesLost = ofNode.gauge("nodes_lost", "nodes that were declared lost and whose replicas are not replaced yet")
	Health    = ofNode.gauge("cluster_health",
		"health as in eggs status: 0 healthy, 1 degraded, 2 unavailable; on nodes with a replica of the coordinator")
	SafeFree = ofNode.gauge("cluster_safe_free_bytes",
		"disk space that large files can still take and survive the loss of a failure domain; where cluster_health "+
			"is, unless the cluster can't survive that anyway")
	SafeCapacity = ofNode.gauge("cluster_safe_capacity_bytes", "cluster_safe_free_bytes plus the used disk space")
	Clients      = ofNode.gauge("clients",
		"clients that get cluster map updates from this node; each client uses one node")
	NarrowSpans = ofNode.gauge("narrow_spans",
		"spans narrower than their policy, in the shards that this node leads")
	ApplyLag = ofNode.gauge("group_apply_lag_entries",
		"log entries committed but not yet applied on this node", "group")
	Applied         = ofNode.gauge("group_applied_entries", "index of the last log entry applied on this node", "group")
	RunningTransact = ofNode.gauge("cdc_running_transactions",
		"transactions in progress; on the coordinator's leader only")
	QueuedTransact = ofNode.gauge("cdc_queued_transactions",
		"transactions waiting; on the coordinator's leader only")
)

// Requests to a node. A failure is what the node could not do; a refusal, such as of a name that exists, is none.
var (
	RequestTime = ofNode.timing("request_seconds",
		"latency of requests to shards and the coordinator; kind is query or change", "kind", "method")
	RequestFailures = ofNode.counter("request_failures_total", "requests to shards and the coordinator that failed",
		"kind", "method")
	KeysRead = ofNode.counter("keys_read_total",
		"metadata keys that queries, checks, backups and other jobs have read")
	ClientKeysRead = ofNode.counter("client_keys_read_total", "metadata keys that clients' queries of shards have read")
	CommitTime     = ofNode.timing("commit_seconds",
		"latency from proposing a log entry on this node until it is applied")
	CommitFailures = ofNode.counter("commit_failures_total",
		"proposals that failed, or whose outcome is unknown")
	BlockTime = ofNode.timing("block_request_seconds",
		"latency of block requests, including the transfer", "method")
	BlockFailures = ofNode.counter("block_request_failures_total", "failed block requests", "method")
	BlockConns    = ofNode.gauge("block_connections", "block connections")
)

// A node's disks.
var (
	DiskCapacity = ofNode.gauge("disk_capacity_bytes", "size of the disk", "disk")
	DiskFree     = ofNode.gauge("disk_free_bytes", "free space for blocks, excluding the reserve", "disk")
	DiskBlocks   = ofNode.gauge("disk_blocks", "blocks on the disk", "disk")
	DiskFailed   = ofNode.gauge("disk_failed", "1 when the disk is out of service, read-only or hung", "disk")

	ScrubAge = ofNode.gauge("disk_scrub_age_seconds",
		"age of the oldest check of a block on the disk", "disk")
	ScrubOverdue = ofNode.gauge("disk_scrub_overdue",
		"1 when that age exceeds 35 days, or the scrub has been failing for a day", "disk")

	DiskCalls = ofNode.counter("disk_calls_total",
		"disk reads, writes and syncs", "disk", "class", "call")
	DiskSeconds = ofNode.counter("disk_call_seconds_total", "time spent in disk reads, writes and syncs",
		"disk", "class", "call")
	DiskRead     = ofNode.counter("disk_read_bytes_total", "bytes of blocks read", "disk")
	DiskWritten  = ofNode.counter("disk_written_bytes_total", "bytes of blocks written", "disk")
	DiskBadReads = ofNode.counter("disk_bad_reads_total",
		"reads that failed with a checksum mismatch or an I/O error", "disk")
)

// Volumes. Only the coordinator's leader exports them.
var (
	VolumeBytes  = ofNode.gauge("volume_bytes", "size of the volume's current files", "volume", "path")
	VolumeFiles  = ofNode.gauge("volume_files", "current files and directories of the volume", "volume", "path")
	VolumeStored = ofNode.gauge("volume_stored_bytes",
		"bytes that the volume stores, including deleted and unfinished files, without parity", "volume", "path")
	VolumeBytesLimit = ofNode.gauge("volume_limit_bytes",
		"the volume's quota of bytes; absent without one", "volume", "path")
	VolumeFilesLimit = ofNode.gauge("volume_limit_files",
		"the volume's quota of files; absent without one", "volume", "path")
	VolumeStoredLimit = ofNode.gauge("volume_limit_stored_bytes",
		"the volume's limit of stored bytes; absent without one", "volume", "path")
)

// Named snapshots. Only the coordinator's leader exports them.
var (
	Snapshots        = ofNode.gauge("named_snapshots", "named snapshots of the cluster")
	SnapshotAge      = ofNode.gauge("named_snapshot_oldest_seconds", "age of the oldest one; absent without any")
	SnapshotFailures = ofNode.counter("named_snapshot_attempt_failures_total",
		"failed attempts of this node to create named snapshots")
	SnapshotPause = ofNode.gauge("named_snapshot_pause_seconds",
		"how long its last attempt paused changes")
	Schedules        = ofNode.gauge("snapshot_schedules", "directories that have a snapshot schedule")
	SchedulesOverdue = ofNode.gauge("snapshot_schedules_overdue",
		"schedules that have missed two snapshots of a period, and are not suspended")
	SchedulesSuspended = ofNode.gauge("snapshot_schedules_suspended", "schedules whose directory is removed")
	ScheduleDelay      = ofNode.gauge("snapshot_schedule_delay_seconds",
		"the longest time for which a schedule that is not suspended has been due")
)

// Mirrors. Only the coordinator's leader exports them.
var (
	MirrorLag = ofNode.gauge("mirror_lag_seconds",
		"age of the source's snapshot in the replica's last complete round, or of the mirror", "volume", "path")
	MirrorLagLimit = ofNode.gauge("mirror_max_lag_seconds",
		"the limit of the mirror's lag; absent without one", "volume", "path")
	MirrorFailedFiles = ofNode.gauge("mirror_failed_files",
		"files that the mirror's last round could not copy", "volume", "path")
	MirrorAbandoned = ofNode.gauge("mirror_abandoned_snapshots",
		"snapshots of mirrors that are older than seven days, not held, and not in a replica")
)

// Repair and scrubbing.
var (
	RepairedBlocks = ofNode.counter("upkeep_repaired_blocks_total", "blocks repaired, by copying or from parity")
	RepairedBytes  = ofNode.counter("upkeep_repaired_bytes_total", "bytes of repaired blocks")
	RebuiltBlocks  = ofNode.counter("upkeep_rebuilt_blocks_total", "repaired blocks that were rebuilt from parity")
	RepairFailures = ofNode.counter("upkeep_repair_failures_total", "failed attempts to repair a file")
	LostSpans      = ofNode.counter("upkeep_lost_spans_total",
		"times that a span had too few reachable good blocks")
	SpreadSpans = ofNode.counter("upkeep_spread_spans_total",
		"spans rebalanced across failure domains")
	RebalancedBytes = ofNode.counter("upkeep_rebalanced_bytes_total", "bytes moved from full disks to emptier ones")
	Rebalancing     = ofNode.gauge("upkeep_rebalancing",
		"1 while disks are unevenly full and the node moves blocks between them")
	RepairQueue  = ofNode.gauge("upkeep_repair_queue_files", "files queued in the current repair pass")
	UsageReports = ofNode.counter("upkeep_usage_reports_total",
		"directories whose usage was reported to their parents")
	UsageRequests = ofNode.counter("upkeep_usage_requests_total",
		"usage report requests, one log entry each")
	ScrubbedBlocks  = ofNode.counter("upkeep_scrubbed_blocks_total", "blocks verified by scrubbing")
	ScrubbedBytes   = ofNode.counter("upkeep_scrubbed_bytes_total", "bytes verified by scrubbing")
	ScrubBadBlocks  = ofNode.counter("upkeep_scrub_bad_blocks_total", "blocks that scrubbing found missing or corrupt")
	ScrubPassesDone = ofNode.counter("upkeep_scrub_passes_total",
		"scrub passes of this node's disks")
)

// A mount.
var (
	MountTime      = ofMount.timing("mount_request_seconds", "latency of FUSE requests", "operation")
	MountRead      = ofMount.counter("mount_read_bytes_total", "bytes read through the mount")
	MountWritten   = ofMount.counter("mount_written_bytes_total", "bytes written through the mount")
	MountCacheHits = ofMount.counter("mount_cache_hits_total", "reads served from the cache")
	MountCacheMiss = ofMount.counter("mount_cache_misses_total",
		"reads of cached files that went to the cluster")
	MountCacheOpens = ofMount.counter("mount_cache_kernel_opens_total",
		"opens of cached files that use FUSE passthrough")
	MountBehind = ofMount.gauge("mount_changes_behind",
		"write-behind changes that are acknowledged but not yet durable")
	MountHedged = ofMount.counter("mount_hedged_reads_total",
		"hedged reads: a disk was slow, so other disks were read too")
	MountRebuilt = ofMount.counter("mount_rebuilt_reads_total", "reads reconstructed from parity")
	MountRetries = ofMount.counter("mount_retries_total", "request retries")
	MountBad     = ofMount.counter("mount_bad_blocks_total", "blocks found missing or with a wrong checksum")
	MountSent    = ofMount.counter("mount_sent_bytes_total",
		"bytes of blocks sent to disks, parity included")
	MountReceived  = ofMount.counter("mount_received_bytes_total", "bytes of blocks received from disks")
	MountLostReads = ofMount.counter("mount_unrecorded_reads_total", "reads that were not recorded as access times")
)

// A gateway of S3.
var (
	S3Requests = ofGateway.counter("s3_requests_total",
		"requests by S3 operation; outcome is ok, refused (client error) or failed", "operation", "outcome")
	S3Time = ofGateway.timing("s3_request_seconds",
		"latency from the request headers to the start of the response; includes uploads, excludes downloads",
		"operation")
	S3Running  = ofGateway.gauge("s3_running_requests", "requests in flight whose response has not started")
	S3Received = ofGateway.counter("s3_received_bytes_total", "bytes of request bodies")
	S3Sent     = ofGateway.counter("s3_sent_bytes_total", "bytes of response bodies")
)

// Sink takes the values of metrics, with one label for each that the metric has.
type Sink interface {
	Value(m *Metric, v float64, labels ...string)
	Durations(m *Metric, c Counts, labels ...string)
}

// The network link of the one peer that a node watches. They are absent on loopback.
var (
	LinkFaulty = ofNode.gauge("link_faulty",
		"1 when the link to the watched peer is much slower than others, or loses packets", "peer")
	LinkRoundTrip = ofNode.gauge("link_round_trip_seconds", "shortest round trip of the last probe", "peer")
	LinkLoss      = ofNode.gauge("link_retransmitted_ratio", "retransmissions per packet of the last probe", "peer")
	LinkRate      = ofNode.gauge("link_bytes_per_second",
		"rate of the peer's link in its slower direction, as last measured; absent until data moves", "peer")
)
