package health

// This file has what the diagnosis does with clusters of older protocols.

import "eggsfs/wire"

// countsUnsafeFiles reports whether the shards of a cluster count unsafe files. If not, there are no counts to report:
// zeros would say that all files are safe.
func countsUnsafeFiles(f *wire.Facts) bool { return f.Protocol >= wire.SafetyVersion }
