package memcluster

import (
	"eggsfs/internal/client/private"
	"eggsfs/internal/client/registration"
)

// Leaseless is a client whose mount takes no write leases, as those of 0.3 do, and all before the switch to protocol
// 20.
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
