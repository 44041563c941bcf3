package cdc

import (
	"fmt"

	"eggsfs/eggs"
	"eggsfs/internal/model/verbs"
	"eggsfs/wire"
)

// checkProtocol fails while some member would not know a request, or would store its new fields differently. Clients
// check the cluster's version first, so they should retry.
func checkProtocol(r *wire.CdcRequest, current uint32) error {
	needed := verbs.MissingOperationProtocol(r, current)
	if needed == 0 {
		return nil
	}
	return eggs.E("cdc.Do", eggs.Unavailable, fmt.Sprintf(
		"the request needs protocol %d, and this leader still uses %d", needed, current))
}

// dropEarlyActor removes the actor of a request while some member does not know it. Such a member would store the
// fields of the transaction in another order.
func dropEarlyActor(r *wire.CdcRequest, current uint32) {
	if r.Actor != nil && current < wire.ActorVersion {
		r.Actor = nil
	}
}
