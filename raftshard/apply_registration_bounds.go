package raftshard

// registrationBounds has an upper bound on the registrations of some clients. It saves a scan for each new one, which
// would also pass the tombstones of all that the client has ended. A bound only grows until the next scan.
type registrationBounds map[uint64]int

// maxBoundedClients limits the memory of a shard's bounds to some 10 KB. A client without one costs a scan.
const maxBoundedClients = 256

func (b *registrationBounds) set(client uint64, n int) {
	if *b == nil || len(*b) >= maxBoundedClients {
		*b = registrationBounds{}
	}
	(*b)[client] = n
}

func (b registrationBounds) add(client uint64) {
	if _, ok := b[client]; ok {
		b[client]++
	}
}
