package eggs

// DefaultSpans returns the span policy of a cluster whose root has none, by the number of disks in each failure domain.
// It has the parity of DefaultPolicies. With several domains it has fewer data blocks if a domain would otherwise hold
// more blocks of a span than the parity replaces, so the loss of one domain loses nothing.
func DefaultSpans(disks []int) SpanPolicy {
	all := 0
	for _, n := range disks {
		all += n
	}
	policy := DefaultPolicies(len(disks), all).Span
	if len(disks) < 2 {
		return policy
	}
	for i := range policy {
		p, blocks := &policy[i].Parity, 0
		for _, n := range disks {
			blocks += min(n, int(p.P))
		}
		p.D = uint8(max(1, min(int(p.D), blocks-int(p.P))))
	}
	return policy
}
