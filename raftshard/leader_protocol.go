package raftshard

import (
	"fmt"

	"eggsfs/eggs"
	"eggsfs/internal/model/verbs"
	"eggsfs/wire"
)

// checkProtocol refuses a request that an entry of the leader's protocol would refuse. Clients check the cluster's
// version first, but a leader learns of an upgrade a moment later. So they should retry.
func checkProtocol(r *wire.ShardRequest, current uint32) error {
	needed := verbs.MissingProtocol(r, current)
	if needed == 0 {
		return nil
	}
	return eggs.E("raftshard.Do", eggs.Unavailable, fmt.Sprintf(
		"the request needs protocol %d, and this leader still uses %d", needed, current))
}
