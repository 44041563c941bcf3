package cdc

import (
	"fmt"

	"eggsfs/eggs"
	"eggsfs/internal/model/verbs"
	"eggsfs/wire"
)

// checkProtocol fails while some member would not know a request. Clients check the cluster's version first,
// so they should retry.
func checkProtocol(r *wire.CdcRequest, current uint32) error {
	needed := verbs.MissingOperationProtocol(r, current)
	if needed == 0 {
		return nil
	}
	return eggs.E("cdc.Do", eggs.Unavailable, fmt.Sprintf(
		"the request needs protocol %d, and this leader still uses %d", needed, current))
}
