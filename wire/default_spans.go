package wire

import "eggsfs/eggs"

// MemberDisks counts the disks that belong to the cluster in each failure domain. Disks that no node serves at the
// moment count too: an outage does not change the default policy.
func (f *Facts) MemberDisks() (perDomain []int) {
	nodes := make(map[uint64]*NodeFact, len(f.GetNodes()))
	for _, n := range f.GetNodes() {
		nodes[n.Id] = n
	}
	index := map[string]int{}
	for _, d := range f.GetDisks() {
		n := nodes[d.Node]
		if d.Retired || n.GetRemoved() {
			continue
		}
		domain := n.GetDomain()
		if domain == "" {
			domain = eggs.NodeID(d.Node).String()
		}
		if _, ok := index[domain]; !ok {
			index[domain], perDomain = len(perDomain), append(perDomain, 0)
		}
		perDomain[index[domain]]++
	}
	return perDomain
}

// SetDefaults fills in the fields from which clients take the default policy. perDomain is Facts.MemberDisks.
func (r *Routes) SetDefaults(perDomain []int) {
	r.MemberDisks, r.MemberDomains, r.DefaultSpans = 0, uint32(len(perDomain)), nil
	for _, n := range perDomain {
		r.MemberDisks += uint32(n)
	}
	if r.MemberDisks == 0 {
		return
	}
	r.DefaultSpans = &SpanPolicy{}
	for _, c := range eggs.DefaultSpans(perDomain) {
		r.DefaultSpans.Classes = append(r.DefaultSpans.Classes, &SpanClass{
			MaxSize: uint64(c.MaxSize), D: uint32(c.Parity.D), P: uint32(c.Parity.P), Class: uint32(c.Class),
		})
	}
}
