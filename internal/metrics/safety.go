package metrics

// The safety of the files in the shards that a node leads. The sum over all nodes is the cluster's.
var (
	UnsafeFiles = ofNode.gauge("unsafe_files",
		"files by class: lost, unavailable, degraded, below_policy, or at_risk from the loss of one node", "class")
	UnsafeBytes   = ofNode.gauge("unsafe_bytes", "size of the files in each class", "class")
	ShardsCounted = ofNode.gauge("unsafe_shards_counted", "shards whose files are completely counted; 256 in all")
)
