package authz

import (
	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// permissions assigns each RPC method, and the fields of its request, to a role. TestRulesAreComplete requires an entry
// for every method, verb, query and operation, so whoever adds one must choose its role.
var permissions = map[wire.Method]*rule{
	wire.MethodShard: {minRole: auth.Reader, fields: fields(&wire.ShardRequest{}, map[auth.Role]string{
		auth.Reader:   "shard session sequence lowest verbs holder answered client",
		auth.Client:   "registrations",
		auth.Operator: "fence steps epoch confinement mirror_token", // used by the coordinator
	}, nested{field: "verbs", fields: shardVerbs})},
	wire.MethodShardQuery: {minRole: auth.Reader, fields: fields(&wire.ShardQuery{}, map[auth.Role]string{
		auth.Reader: "shard holder lookup stat read_dir get_spans list_snapshots browse report_bad count_safety " +
			"list_changes list_links list_dirs list_lost client " +
			"shard_stat files_on_disk", // for `eggs status`
		auth.Client: "test_lock list_registrations get_extents",
		auth.Operator: "list_transient check_shard list_files list_usage list_narrow list_unsafe " +
			"list_colocated blocks_on_disk list_stored list_nameless stat_volumes stat_links compare_versions " +
			"confinement",
	}, nested{field: "browse", fields: fields(&wire.Browse{}, map[auth.Role]string{
		auth.Reader: "dir name after limit holder client spans pin",
		auth.Client: "exclusive", // an exclusive lease makes other clients wait
	})}, nested{field: "stat", fields: fields(&wire.Stat{}, map[auth.Role]string{
		auth.Reader: "ids at epoch presences earlier_access lease ahead",
		auth.Client: "exclusive",
	})})},
	wire.MethodCdc: {minRole: auth.Reader, fields: fields(&wire.CdcRequest{}, map[auth.Role]string{
		auth.Reader: "session sequence lowest if_version holder client", // present in every request
		auth.Client: "open_session mkdir rmdir rename_file link_file anchor_file add_link " +
			"rename_directory resurrect_directory registrations delete_version set_object_lock " +
			"make_snapshot remove_snapshot hold_snapshot actor",
		auth.Operator: "hard_unlink put_node put_disk put_replicas remove_node put_cluster put_key confinement " +
			"schedule_snapshots key put_mirror mirror_token put_backup forget_removed",
	}, nested{field: "mkdir", fields: fields(&wire.Mkdir{}, map[auth.Role]string{
		auth.Client:   "dir name mode uid gid delegate xattrs near spread",
		auth.Operator: "volume new_volume",
	})}, nested{field: "rmdir", fields: fields(&wire.Rmdir{}, map[auth.Role]string{
		auth.Client:   "dir name target plain",
		auth.Operator: "volume",
	})})},
	wire.MethodCdcQuery: {minRole: auth.Reader, fields: fields(&wire.CdcQuery{}, map[auth.Role]string{
		auth.Reader:   "get_facts get_parent cdc_stat list_volumes list_named_snapshots",
		auth.Operator: "check list_keys confinement list_mirrors list_backups",
	})},
	wire.MethodWatchRoutes:   {minRole: auth.Reader},
	wire.MethodNodeStatus:    {minRole: auth.Reader},
	wire.MethodPing:          {minRole: auth.Reader},
	wire.MethodWatchRecalls:  {minRole: auth.Reader},
	wire.MethodKeepLeases:    {minRole: auth.Reader},
	wire.MethodRenewKey:      {minRole: auth.Reader},
	wire.MethodReportLoad:    {minRole: auth.Reader},
	wire.MethodHeartbeat:     {minRole: auth.Client},
	wire.MethodHostGroup:     {minRole: auth.Operator},
	wire.MethodChangeMembers: {minRole: auth.Operator},
	wire.MethodQuiet:         {minRole: auth.Operator},
	wire.MethodHoldViews:     {minRole: auth.Operator},
	wire.MethodSurveyGroup:   {minRole: auth.Operator},
	wire.MethodCopyGroup:     {minRole: auth.Operator},
	wire.MethodEraseLeaked:   {minRole: auth.Operator},
	wire.MethodHashGroups:    {minRole: auth.Operator},
	wire.MethodListClients:   {minRole: auth.Operator},
	wire.MethodChangeKey:     {minRole: auth.Operator},
	wire.MethodNotice:        {minRole: auth.Operator},
	wire.MethodRecordCheck:   {minRole: auth.Operator},
	wire.MethodAddDisk:       {minRole: auth.Operator},
	wire.MethodReplaceBlocks: {minRole: auth.Operator},
}

// shardVerbs are the rules for the mutations of a shard. Readers may only record reads, which needs no session.
var shardVerbs = fields(&wire.Verb{}, map[auth.Role]string{
	auth.Reader: "note_reads",
	auth.Client: "open_session lease_ids construct add_inline initiate_span certify_span adopt_span " +
		"join_file link_file order_names reserve release scrap set_attr set_xattr set_policy symlink unlink rename " +
		"undelete register unregister set_locks lease_blocks add_leased_span end_block_lease add_delete_marker " +
		"share_spans complete_file anchor_file add_link drop_link forget_link resize_link place_link actor",
	auth.Operator: "remove_snapshot_edge condemn_span remove_span remove_file remove_directory swap_span widen_span " +
		"release_directory leave_directory report_usage usage_reported recount_usage create_directory create_edge " +
		"lock_edge unlock_edge remove_owner restore_owner remove_edge make_transient uncreate_directory set_owner " +
		"rewrite_span mark_damaged assess_spans lock_directory unlock_directory evict delete_version " +
		"set_object_lock begin_link end_link record_search relocate_span make_stub retarget settle_stub " +
		"report_stored move_charge guard_volume count_link recheck_link scan_links settle_erases mark_archived " +
		"report_retained retained_reported count_version mark_erased take_removed",
}, nested{field: "set_policy", fields: policyRules}, nested{field: "initiate_span", fields: spanRules})

// spanRules leave it to operators to name the disks of a span.
var spanRules = fields(&wire.InitiateSpan{}, map[auth.Role]string{
	auth.Client: "file cookie offset size crc d p stripes cell_size class block_crcs stripe_crcs blacklist replace " +
		"apart want_d want_p after by_default",
	auth.Operator: "disks labels any_free_space",
})

// clearVersions is the bit of the tag versions in SetPolicy.clear.
const clearVersions = 32

// policyRules reserve for operators quotas, the tag versions, and the root directory's policy, which applies to the
// whole cluster.
var policyRules = fields(&wire.SetPolicy{}, map[auth.Role]string{
	auth.Client: "dir policies clear",
}, nested{field: "dir", checkValue: func(dir uint64) string {
	if dir == uint64(eggs.Root) {
		return "SetPolicy of the root"
	}
	return ""
}}, nested{field: "clear", checkValue: func(tags uint64) string {
	if tags&clearVersions != 0 {
		return "SetPolicy of the tag versions"
	}
	return ""
}}, nested{field: "policies", fields: fields(&wire.Policies{}, map[auth.Role]string{
	auth.Client:   "snapshot span stripe inline files",
	auth.Operator: "quota versions stored history shards",
})})

// blockRules apply to block connections that use TLS. Blocks are also protected by the certificates that a shard issues
// with a span.
var blockRules = fields(&wire.BlockRequest{}, map[auth.Role]string{
	auth.Reader:   "get accepts_queued",
	auth.Client:   "put puts zeros",
	auth.Operator: "erase check list priority",
})
