package wire

// Limits of volumes.
const (
	// MaxVolumes bounds the volumes of a cluster. Each has a total in every shard, and these are summed often.
	MaxVolumes = 5000
)

// The texts of the refusals for the limits in a Confinement. Sessions remember them, so they must not change.
const (
	OverBytes  = "the volume has exceeded its quota of bytes"
	OverFiles  = "the volume has exceeded its quota of files"
	OverStored = "the volume has exceeded its limit of stored bytes, which counts deleted and unfinished files too"
)

// BetweenVolumes is the text of the refusal, of Kind CrossDir, of a move into or out of a volume.
const BetweenVolumes = "files and directories cannot move between volumes"
