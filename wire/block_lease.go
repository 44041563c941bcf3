package wire

// Limits of block leases.
const (
	// MaxOpenBlock is the size in bytes of the largest block that an open certificate writes. A larger span gains
	// little from one commit less.
	MaxOpenBlock = 4 << 20
	// MaxLeaseSlots and MaxLeaseBlocks bound a lease's record, which each use of a slot writes again.
	MaxLeaseSlots  = 32
	MaxLeaseBlocks = 192
)
