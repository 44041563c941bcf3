package raftshard

import (
	"fmt"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// checkFilesPolicy refuses a files policy while the leader writes entries of a version that would drop it silently.
// Clients check the cluster's version first, but a leader learns of an upgrade a moment later. So they should retry.
func (p *preparation) checkFilesPolicy() error {
	if p.entry.Version >= wire.ChangeableVersion {
		return nil
	}
	for _, v := range p.req.Verbs {
		if set := v.GetSetPolicy(); set.GetPolicies().GetFiles() != nil {
			return &eggs.Error{
				Op: "raftshard.SetPolicy", Inode: eggs.InodeID(set.Dir), Kind: eggs.Unavailable,
				Err: fmt.Errorf("a files policy needs protocol %d, and this leader still uses %d",
					wire.ChangeableVersion, p.entry.Version),
			}
		}
	}
	return nil
}
