package node

import (
	"context"
	"time"

	"eggsfs/wire"
)

// recordDamageTime is how long a node that must end waits for its failing device to store the reason.
const recordDamageTime = 5 * time.Second

// fatal is Config.Fatal, after damage has been recorded for the status of the next start.
func (n *Node) fatal(cause error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := n.dir.RecordDamage(cause); err != nil {
			n.log.Error("cannot record the damage in the data directory", "err", err)
		}
	}()
	select {
	case <-done:
	case <-time.After(recordDamageTime):
	}
	n.cfg.Process.Fatal(cause)
}

func (n *Node) recheckDamage(ctx context.Context) {
	if err := n.dir.RecheckDamage(ctx); err != nil && ctx.Err() == nil {
		n.events.add("error", "the data directory is still damaged: "+err.Error())
	}
}

func (n *Node) recordCheck(_ context.Context, r *wire.CheckRecord) (wire.Message, error) {
	return &wire.Empty{}, n.dir.RecordCheck(r)
}
