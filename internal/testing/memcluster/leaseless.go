package memcluster

import (
	"eggsfs/internal/client/registration"
)

// Leaseless is a client whose mount takes no write leases. It stands in for the writers that take none, such as
// gateways, and makes a mount resolve write conflicts when it publishes, as after an eviction.
type Leaseless struct{ *Hooked }

// WriteLeases returns no table.
func (Leaseless) WriteLeases() *registration.Table { return nil }
