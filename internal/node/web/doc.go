// Package web serves browsers and monitors of one node: the status page,
// /metrics for Prometheus, /healthz, /readyz, and JSON under /api/.
//
// It shows what every node says about itself, and decides nothing. It reads the
// cluster through package client, and its own node through Reporter. It shows no
// secrets and changes nothing: every request is a GET. Only /readyz takes a query parameter.
//
//	/             the status page: problems, the last hour, space, nodes, disks, volumes, named snapshots, mirrors
//	/node/ID      a node; the beginning of its id will do
//	/disk/ID      a disk
//	/disks        all disks
//	/groups       who leads each group, and how far its replicas are behind
//	/docs/        the manual of this version; /docs/all is one page with all of it
//	/runbook/     its runbook; the address of a page may omit .md
//	/healthz      200 as long as the process answers, also while the node starts or waits to join
//	/readyz       200 when the node is ready, else 503 with what is missing, in words; with ?redundant,
//	              200 only when any one node of the cluster can be stopped, too; ?disks asks for that only
//	              after a failure of one of the node's disks
//	/metrics      Prometheus text
//	/api/status   the status of all nodes (client.ClusterStatus)
//	/api/node     the status of this node (wire.NodeStatus)
//	/api/groups/N this node's replica of group N ("cdc" or 0 to 255)
//
// The pages refresh themselves, and say that the state is unknown when that fails. They work without scripts, and send
// requests only to this node. TestStatusPage in jepsen/scenario/recovery drives them in a browser.
//
// A Reporter may implement two optional interfaces: Measurer for the node's metrics, and Surveyor for queries of the
// shards.
package web
