package wire

import "strconv"

// Message is a generated message with the fast codec.
type Message interface {
	SizeVT() int
	MarshalToSizedBufferVT([]byte) (int, error)
	UnmarshalVT([]byte) error
}

// Method names what a request asks. The numbers are frozen.
type Method uint16

// The methods, with request and answer.
const (
	MethodShard         Method = 1  // ShardRequest, ShardReply
	MethodShardQuery    Method = 2  // ShardQuery, ShardAnswer
	MethodCdc           Method = 3  // CdcRequest, CdcReply
	MethodCdcQuery      Method = 4  // CdcQuery, CdcAnswer
	MethodWatchRoutes   Method = 5  // WatchRoutes, a stream of Routes
	MethodNodeStatus    Method = 6  // GetNodeStatus, NodeStatus
	MethodHostGroup     Method = 7  // HostGroup, HostGroupReply
	MethodChangeMembers Method = 8  // ChangeMembers, ChangeMembersReply
	MethodPing          Method = 9  // Ping, Pong
	MethodQuiet         Method = 10 // Quiet, Quieted
	MethodHoldViews     Method = 11 // HoldViews, a stream of one Held
	MethodSurveyGroup   Method = 12 // SurveyGroup, a stream of Survey
	MethodCopyGroup     Method = 13 // CopyGroup, a stream of Pairs
	MethodEraseLeaked   Method = 14 // EraseLeaked, LeakedBlocks
	MethodHashGroups    Method = 15 // HashGroups, a stream of GroupHash
	MethodWatchRecalls  Method = 16 // WatchRecalls, a stream of Recall
	MethodKeepLeases    Method = 17 // KeepLeases, KeptLeases
	MethodChangeKey     Method = 18 // ChangeKey, ChangeKeyReply
	MethodRenewKey      Method = 19 // RenewKey, RenewKeyReply
	MethodListClients   Method = 20 // ListClients, ListClientsReply
	MethodAddDisk       Method = 21 // AddDisk, AddDiskReply
	MethodHeartbeat     Method = 22 // Heartbeat, HeartbeatReply
	MethodReplaceBlocks Method = 23 // ReplaceBlocks, ReplaceBlocksReply
	MethodReportLoad    Method = 24 // LoadReport, LoadReportReply
	MethodNotice        Method = 25 // Notice, Empty
	MethodRecordCheck   Method = 26 // CheckRecord, Empty
)

var methodNames = [...]string{
	"none", "Shard", "ShardQuery", "Cdc", "CdcQuery", "WatchRoutes", "NodeStatus",
	"HostGroup", "ChangeMembers", "Ping", "Quiet", "HoldViews", "SurveyGroup", "CopyGroup", "EraseLeaked",
	"HashGroups", "WatchRecalls", "KeepLeases", "ChangeKey",
	"RenewKey", "ListClients", "AddDisk", "Heartbeat", "ReplaceBlocks", "ReportLoad", "Notice", "RecordCheck",
}

// String returns the method's name, or its number when it has none here.
func (m Method) String() string {
	if int(m) < len(methodNames) {
		return methodNames[m]
	}
	return "method " + strconv.Itoa(int(m))
}

// The protocols that share the port, as TLS ALPN names.
const (
	ALPNRPC    = "eggs-rpc/1"
	ALPNRaft   = "eggs-raft/1"
	ALPNGossip = "eggs-gossip/1"
	ALPNBlock  = "eggs-block/1"
)
