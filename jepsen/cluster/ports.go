package cluster

import "eggsfs/internal/testing/ports"

// FreeAddr returns a loopback address that is free for TCP and UDP, and reserves it until this process exits.
func FreeAddr() (string, error) {
	addr, _, err := ports.Reserve()
	return addr, err
}
