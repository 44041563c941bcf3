package blocklease

import "eggsfs/wire"

// leasesBlocks reports whether the cluster's shards lease blocks. Otherwise the pool has no slots.
func leasesBlocks(routes *wire.Routes) bool { return routes.GetProtocol() >= wire.SmallFilesVersion }
