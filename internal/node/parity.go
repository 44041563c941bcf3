package node

import "context"

// upgradeParity gives files that a smaller cluster wrote the parity of the present default policy. That is a walk of
// the whole tree, so only the coordinator's leader does it.
func (n *Node) upgradeParity(ctx context.Context) {
	n.repair.scheduler.UpgradeParity(ctx, n.repair.worker, n.client, func() bool {
		return n.replicas.leadsCDC() && !n.isHeld()
	})
}
