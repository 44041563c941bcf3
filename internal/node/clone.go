package node

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// maxAskedPeers bounds how many remembered peers a starting node asks about itself. Gossip gives every peer the same
// view.
const maxAskedPeers = 8

// CloneError says that this node's data directory or disks are a copy that must not be used. Starting again does not
// help.
type CloneError struct{ text string }

func (e *CloneError) Error() string { return e.text }

func (n *Node) cloneError(format string, a ...any) error {
	cause := &CloneError{fmt.Sprintf(format, a...)}
	return &eggs.Error{Op: "node.Start", Name: n.cfg.Data, Kind: eggs.InUse, Err: cause}
}

// refuseClone fails if this node runs elsewhere, or has run with a newer copy of its data directory. It comes before
// the node listens, so whatever answers with this node's id is another process.
func (n *Node) refuseClone() error {
	id := n.dir.Identity()
	if !id.LogExists {
		return nil
	}
	remembered := make(chan error, 1)
	go func() { remembered <- n.refuseRunningAt(id.Recorded) }()
	n.peerView = n.askPeers()
	if err := <-remembered; err != nil || n.peerView == nil {
		return cmp.Or(err, n.ctx.Err())
	}
	if addr := n.peerView.addressOf(n.id); addr != id.Recorded {
		if err := n.refuseRunningAt(addr); err != nil {
			return err
		}
	}
	// A released binary writes node.json without the epoch.
	if m := n.peerView.member(n.id); id.Epoch != 0 && m.GetEpoch() > id.Epoch {
		return n.cloneError("this data folder is an outdated copy, such as a clone or a snapshot: node %s has run at "+
			"%s with a newer one, so this one lacks votes and writes; start the newer folder, or, if it is lost, move "+
			"this one aside and join as a new node (runbook: clones)", n.id, m.Address)
	}
	return nil
}

// refuseRunningAt fails if this node runs at addr. If addr is a former address, and a process there accepts connections
// without answering, it waits: that may be this node, stalled.
func (n *Node) refuseRunningAt(addr string) error {
	if addr == "" {
		return nil
	}
	moved := !n.dir.Identity().IsOwnAddress(n.ctx, addr)
	for round := 0; n.ctx.Err() == nil; round++ {
		node, stalled := n.prober().NodeAt(n.ctx, addr)
		switch {
		case node == n.id:
			return n.cloneError("node %s is already running at %s, so this process is a clone of it; to move the "+
				"node, stop it there before you copy its data folder; to add a node, use a new data folder and new "+
				"disks (runbook: clones)", n.id, addr)
		case !stalled || !moved:
			if moved && node == 0 {
				n.suspects.add(addr, formerAddressWatch)
			}
			return n.ctx.Err() // an interrupted probe proves nothing
		case round%20 == 0:
			n.log.Warn("waiting for a process at this node's former address, which accepts connections but does not "+
				"answer; if it is this node, kill it", "addr", addr)
		}
	}
	return n.ctx.Err()
}

// askPeers returns the view of a seed or remembered peer, preferably of one that knows this node. It returns nil if
// none answers in time: after a power failure some node has to start first.
func (n *Node) askPeers() *clusterView {
	id := n.dir.Identity()
	addrs := id.PeerAddresses()
	rand.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
	addrs = append(addrs[:min(len(addrs), maxAskedPeers)], id.OtherSeeds(n.ctx, n.cfg.Join)...)
	slices.Sort(addrs)
	addrs = slices.Compact(addrs)
	ctx, cancel := context.WithTimeout(n.ctx, dialTimeout)
	defer cancel()
	answers := make(chan *wire.NodeStatus, len(addrs))
	for _, addr := range addrs {
		go func() { answers <- n.askStatus(ctx, addr) }()
	}
	var view *clusterView
	for range addrs {
		if st := <-answers; st != nil {
			view = &clusterView{members: st.Members, facts: st.Facts}
			if view.member(n.id) != nil || !id.LogExists && st.Facts.GetVersion() > 0 {
				break
			}
		}
	}
	return view
}

// askStatus returns the status of the node at addr, or nil if no node of this cluster answers there.
func (n *Node) askStatus(ctx context.Context, addr string) *wire.NodeStatus {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	st, err := n.prober().StatusAt(ctx, addr)
	if err != nil || st.Cluster != uint64(n.dir.Identity().ClusterID()) {
		n.log.Debug("no status of this cluster", "addr", addr, "err", err)
		return nil
	}
	return st
}

// epochEvery is the time between advances of the epoch, and so the age at which a copy of a running node's data
// directory is recognised as outdated. Each advance costs one synced write and, in a small cluster, one gossip message.
// In a large one a peer learns it with its next probe.
const epochEvery = time.Minute

// beginEpoch gives this process its start: an epoch later than all that the data directory has had.
func (n *Node) beginEpoch() (err error) {
	n.start, err = n.dir.AdvanceEpoch(0)
	return err
}
