package authz

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// confinedPermissions is all that a key which is confined to a volume may send, if its role allows it too. What is not
// listed is denied. Before you add something, make sure that it neither shows nor changes anything of other volumes.
var confinedPermissions = map[wire.Method]*rule{
	wire.MethodShard: {fields: only(&wire.ShardRequest{},
		"shard session sequence lowest verbs holder answered client registrations",
		nested{field: "verbs", fields: only(&wire.Verb{},
			"open_session lease_ids construct add_inline initiate_span certify_span adopt_span join_file link_file "+
				"order_names reserve release scrap set_attr set_xattr set_policy symlink unlink rename undelete "+
				"register unregister set_locks lease_blocks add_leased_span end_block_lease add_delete_marker actor "+
				"share_spans complete_file anchor_file add_link drop_link forget_link resize_link place_link "+
				"note_reads")})},
	wire.MethodShardQuery: {fields: only(&wire.ShardQuery{},
		"shard holder lookup stat read_dir get_spans list_snapshots browse report_bad test_lock list_registrations "+
			"get_extents list_changes list_links list_dirs list_lost client")},
	wire.MethodCdc: {fields: only(&wire.CdcRequest{},
		"session sequence lowest if_version holder client registrations open_session mkdir rmdir rename_file "+
			"link_file anchor_file add_link rename_directory resurrect_directory delete_version set_object_lock "+
			"make_snapshot remove_snapshot hold_snapshot actor")},
	wire.MethodCdcQuery:     {fields: only(&wire.CdcQuery{}, "get_facts list_named_snapshots")},
	wire.MethodWatchRoutes:  {},
	wire.MethodPing:         {},
	wire.MethodWatchRecalls: {},
	wire.MethodKeepLeases:   {},
	wire.MethodRenewKey:     {},
	wire.MethodReportLoad:   {},
	wire.MethodHeartbeat:    {},
}

// only builds rules under which any restricted key may use the named fields, and no others.
func only(m proto.Message, names string, inner ...nested) map[protowire.Number]*rule {
	return fields(m, map[auth.Role]string{auth.Reader: names}, inner...)
}

// checkConfined is CheckRequest for the further limits of a confined key.
func checkConfined(who auth.Identity, m wire.Method, body []byte) error {
	what := m.String()
	if r := confinedPermissions[m]; r != nil {
		denied := firstDenied(who.Role, r.fields, body)
		if denied == "" {
			return nil
		}
		what += " " + denied
	}
	return eggs.E("node.Authorize", eggs.Permission, fmt.Sprintf(
		"%s is confined to that volume, and may not do this: %s", who, what))
}

// VolumeOf returns the volume to which the peer of a handler's context is confined, or 0.
func VolumeOf(ctx context.Context) eggs.InodeID {
	g, _ := wire.GuardOf(ctx).(guard)
	return g.who.Volume
}

// Unconfined returns the context for handling a request that has got its confinement. The node's own requests on its
// behalf, which may reach the same node with that context, then get none.
func Unconfined(ctx context.Context) context.Context {
	g, _ := wire.GuardOf(ctx).(guard)
	g.who.Volume = 0
	return wire.WithGuard(ctx, g)
}

// Confine sets the confinement of a request that can have one.
func Confine(req wire.Message, c *wire.Confinement) {
	switch r := req.(type) {
	case *wire.ShardRequest:
		r.Confinement = c
	case *wire.ShardQuery:
		r.Confinement = c
	case *wire.CdcRequest:
		r.Confinement = c
	case *wire.CdcQuery:
		r.Confinement = c
	case *wire.Heartbeat:
		r.Confinement = c
	}
}
