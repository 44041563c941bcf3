package memcluster

import (
	"eggsfs/internal/client/private"
	"eggsfs/internal/client/registration"
)

// Leaseless is a client whose mount takes no write leases. It stands in for the writers that take none, such as
// gateways, and makes a mount resolve write conflicts when it publishes, as after an eviction.
type Leaseless struct {
	*Hooked
	private.Handle
}

// WithoutWriteLeases wraps a client.
func WithoutWriteLeases(c *Hooked) Leaseless {
	return Leaseless{c, private.NewHandle(noWriteLeases{private.Of(c)})}
}

type noWriteLeases struct{ private.Methods }

func (noWriteLeases) WriteLeases() *registration.Table { return nil }
