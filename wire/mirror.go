package wire

// The texts of the refusals in a mirror's volume. Sessions remember them, so they must not change.
const (
	// IsReplica is of Kind ReadOnly.
	IsReplica = "the volume is the replica of a mirror"
	// MirrorFenced is of Kind Permission.
	MirrorFenced = "another process has taken over the mirror, or its volume has been promoted"
)
