package gc

import "eggsfs/wire"

// postponesVisits reports whether shards can skip a directory until something in it is due. In a cluster with an older
// protocol, the collector visits it in every round.
func postponesVisits(f *wire.Facts) bool { return f.GetProtocol() >= wire.IdleCollectorVersion }
