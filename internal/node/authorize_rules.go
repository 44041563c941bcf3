package node

import (
	"eggsfs/eggs"
	"eggsfs/internal/auth"
	"eggsfs/wire"
)

// permissions has everything that keys with less power than the cluster's may ask. A test wants each method, verb,
// query and operation to be listed for some role, so that whoever adds one decides about it.
var permissions = map[wire.Method]*rule{
	wire.MethodShard: {least: auth.Reader, fields: fields(&wire.ShardRequest{}, map[auth.Role]string{
		auth.Reader:   "shard session sequence lowest verbs holder answered",
		auth.Operator: "fence steps", // the coordinator's
	}, inside{field: "verbs", fields: shardVerbs})},
	wire.MethodShardQuery: {least: auth.Reader, fields: fields(&wire.ShardQuery{}, map[auth.Role]string{
		auth.Reader: "shard holder lookup stat read_dir get_spans list_snapshots browse report_bad count_safety " +
			"shard_stat files_on_disk", // the last two for `eggs status`
		auth.Operator: "list_transient list_dirs check_shard list_files list_usage list_narrow list_unsafe",
	}, inside{field: "browse", fields: fields(&wire.Browse{}, map[auth.Role]string{
		auth.Reader: "dir name after limit holder",
		auth.Client: "exclusive", // others have to wait for who has a directory for itself
	})})},
	wire.MethodCdc: {least: auth.Reader, fields: fields(&wire.CdcRequest{}, map[auth.Role]string{
		auth.Reader: "session sequence lowest if_version holder", // which are in each request
		auth.Client: "open_session mkdir rmdir rename_file " +
			"rename_directory resurrect_directory",
		auth.Operator: "hard_unlink put_node put_disk put_replicas remove_node put_cluster put_key",
	})},
	wire.MethodCdcQuery: {least: auth.Reader, fields: fields(&wire.CdcQuery{}, map[auth.Role]string{
		auth.Reader:   "get_facts get_parent cdc_stat",
		auth.Operator: "check list_keys",
	})},
	wire.MethodWatchRoutes:   {least: auth.Reader},
	wire.MethodNodeStatus:    {least: auth.Reader},
	wire.MethodPing:          {least: auth.Reader},
	wire.MethodWatchRecalls:  {least: auth.Reader},
	wire.MethodKeepLeases:    {least: auth.Reader},
	wire.MethodRenewKey:      {least: auth.Reader},
	wire.MethodHostGroup:     {least: auth.Operator},
	wire.MethodChangeMembers: {least: auth.Operator},
	wire.MethodQuiet:         {least: auth.Operator},
	wire.MethodHoldViews:     {least: auth.Operator},
	wire.MethodSurveyGroup:   {least: auth.Operator},
	wire.MethodCopyGroup:     {least: auth.Operator},
	wire.MethodEraseLeaked:   {least: auth.Operator},
	wire.MethodHashGroups:    {least: auth.Operator},
	wire.MethodListClients:   {least: auth.Operator},
	wire.MethodChangeKey:     {least: auth.Operator},
	wire.MethodAddDisk:       {least: auth.Operator},
}

// shardVerbs are the changes of a shard. Readers have none, not even a session.
var shardVerbs = fields(&wire.Verb{}, map[auth.Role]string{
	auth.Client: "open_session lease_ids construct add_inline initiate_span certify_span adopt_span " +
		"join_file link_file order_names reserve release scrap set_attr set_xattr set_policy symlink unlink rename " +
		"undelete",
	auth.Operator: "remove_snapshot_edge condemn_span remove_span remove_file remove_directory swap_span widen_span " +
		"release_directory leave_directory report_usage usage_reported recount_usage create_directory create_edge " +
		"lock_edge unlock_edge remove_owner restore_owner remove_edge make_transient uncreate_directory set_owner " +
		"rewrite_span mark_damaged assess_spans lock_directory unlock_directory",
}, inside{field: "set_policy", fields: policyRules})

// policyRules keep from clients what an operator wants of them: quotas, and what holds for the whole cluster.
var policyRules = fields(&wire.SetPolicy{}, map[auth.Role]string{
	auth.Client: "dir policies clear",
}, inside{field: "dir", refused: func(dir uint64) string {
	if dir == uint64(eggs.Root) {
		return "SetPolicy of the root"
	}
	return ""
}}, inside{field: "policies", fields: fields(&wire.Policies{}, map[auth.Role]string{
	auth.Client:   "snapshot span stripe inline files",
	auth.Operator: "quota",
})})

// blockRules are for connections to disks that use TLS. What else guards blocks are the certificates that a shard gives
// with a span.
var blockRules = fields(&wire.BlockRequest{}, map[auth.Role]string{
	auth.Reader:   "get",
	auth.Client:   "put zeros",
	auth.Operator: "erase check list",
})
