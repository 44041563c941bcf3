package cut

import "eggsfs/wire"

// followersPinViews reports whether followers can pin views. In an older cluster only leaders do.
func followersPinViews(facts *wire.Facts) bool {
	return facts.GetProtocol() >= wire.LargeClusterVersion
}

// padIndexes gives each group of a reply an index and a time, which are 0 if an older node has sent none.
func padIndexes(held *wire.Held) {
	held.Indexes = append(held.Indexes, make([]uint64, len(held.Groups))...)
	held.Times = append(held.Times, make([]int64, len(held.Groups))...)
}
