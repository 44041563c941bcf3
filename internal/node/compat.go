package node

import (
	"cmp"
	"fmt"

	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/model/safety"
	"eggsfs/internal/node/datadir"
	"eggsfs/wire"
)

// This file has the fallbacks for clusters at an older protocol version, and for nodes and clients of older releases.
// version is the cluster's.

// mayUseSegments reports whether disks may keep small blocks in segments. Before that a node may go back to a binary
// that refuses such disks.
func mayUseSegments(version uint32) bool { return version >= wire.SmallFilesVersion }

// recordsKeySigners reports whether the coordinator records which cluster key has signed a key with a role.
func recordsKeySigners(version uint32) bool { return version >= wire.KeySignersVersion }

// countsSafety reports whether shards count their unsafe files.
func countsSafety(version uint32) bool { return version >= wire.SafetyVersion }

// disksScrub reports whether all shards can list what they expect on a disk. Before that the leaders verify the blocks.
func disksScrub(version uint32) bool { return version >= wire.LargeClusterVersion }

// probesCarryEpochs reports whether all members take epochs from gossip's probes, so that no broadcast is needed.
func probesCarryEpochs(version uint32) bool { return version >= wire.LargeClusterVersion }

// dialsAllNodes reports whether Raft must connect to every node, because some may not relay the leaders. A new node, at
// version 0, needs no relay frames yet: it learns the leaders as it connects, and from nodes that dial all others.
func dialsAllNodes(version uint32) bool { return version > 0 && version < wire.LargeClusterVersion }

// hasLinks reports whether files can have hard links.
func hasLinks(version uint32) bool { return version >= wire.LinksVersion }

// hasEpoch reports whether node.json has an epoch. A binary from before epochs drops it.
func hasEpoch(id *datadir.Identity) bool { return id.Epoch != 0 }

// diskOpened returns when a node opened one of its disks. Older nodes don't say, and open disks only when they start.
func diskOpened(node *wire.NodeStatus, d *wire.DiskStatus) int64 {
	return cmp.Or(d.Opened, node.Started)
}

// softwareOf returns the version of a client's program. Older clients send none.
func softwareOf(h *wire.Hello) string {
	if h.Software == "" {
		return fmt.Sprint("protocol ", h.MaxVersion)
	}
	return h.Software
}

// lacksHostName reports whether the facts have this node without its host name. That is so if it enrolled before the
// cluster had protocol 7.
func (n *Node) lacksHostName(facts *wire.Facts) bool {
	me := clusterfacts.Node(facts, n.id)
	return me != nil && me.Host != hostName()
}

// safetyProblems reports the damaged files of the shards that a node leads. It is for clients older than protocol 7,
// which ignore NodeStatus.Safety and would call the cluster healthy. Newer ones drop these sentences.
func safetyProblems(me string, s *wire.Safety) (all []*wire.Problem) {
	for _, c := range safety.Shown {
		files := safety.Tally(s, c.Bit).GetFiles()
		if files > 0 && c.Bit&(safety.Lost|safety.Unavailable|safety.Degraded) != 0 {
			all = append(all, &wire.Problem{
				Code: "files-" + c.Name, Subject: me,
				What:        fmt.Sprintf("the shards that node %s leads have %s files: %d", me, c.Name, files),
				Doing:       "a newer 'eggs status' and the status page show the totals and what to do",
				Unavailable: !c.Bit.Readable(),
			})
		}
	}
	return all
}
