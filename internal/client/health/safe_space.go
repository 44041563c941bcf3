package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/model/placement"
	"eggsfs/wire"
)

// maxNamed is how many failure domains an advice names: one line of text.
const maxNamed = 4

// Outlook is the space for the largest spans that a policy sends to a storage class.
type Outlook struct {
	placement.Outlook
	Spans eggs.SpanClass
}

// Unusable returns the free bytes on the disks that these spans can't use safely.
func (o Outlook) Unusable() uint64 { return o.Free - min(o.Raw, o.Free) }

// isLow reports whether the status warns of the space.
func (o Outlook) isLow() bool { return untilLow(o.Wide, o.Used+o.Wide) <= 0 }

// Outlooks returns the space under a policy by storage class. Spans that may use any disk count for the largest class.
func Outlooks(routes *wire.Routes, policy eggs.SpanPolicy) map[uint32]Outlook {
	capacity, largest := map[uint32]uint64{}, uint32(0)
	for _, d := range routes.GetDisks() {
		if capacity[d.Class] += d.Capacity; capacity[d.Class] > capacity[largest] {
			largest = d.Class
		}
	}
	all := map[uint32]Outlook{}
	for _, k := range slices.Backward(policy) {
		class := cmp.Or(uint32(k.Class), largest)
		if _, ok := all[class]; !ok && capacity[class] > 0 && !k.Parity.Inline() {
			all[class] = Outlook{placement.OutlookOf(routes, k), k}
		}
	}
	return all
}

// WhereToAdd says where more disks raise a safe space towards a goal in bytes on the disks, as in "add disks to ...".
func WhereToAdd(routes *wire.Routes, s placement.Space, goal uint64) string {
	limits, others := s.Limits(goal)
	switch {
	case len(limits) == 0:
		return "any node"
	case len(others) == 0:
		return "each " + domainKind(routes)
	case len(limits) > max(maxNamed, len(others)):
		return "the nodes outside " + listDomains(routes, others)
	}
	return listDomains(routes, limits)
}

// listDomains names failure domains as people do: by their node, if they have only one.
func listDomains(routes *wire.Routes, domains []string) string {
	nodes := soleNodes(routes)
	var names []string
	for _, domain := range domains[:min(len(domains), maxNamed)] {
		name := fmt.Sprintf("failure domain %q", domain)
		if i := slices.IndexFunc(routes.Nodes, func(n *wire.RouteNode) bool { return n.Id == nodes[domain] }); i >= 0 {
			name = fmt.Sprintf("node %s at %s", display.ShortID(nodes[domain]), routes.Nodes[i].Address)
		}
		names = append(names, name)
	}
	if len(domains) > maxNamed {
		names = append(names, fmt.Sprintf("%d more", len(domains)-maxNamed))
	}
	if last := len(names) - 1; last > 0 {
		return strings.Join(names[:last], ", ") + " and " + names[last]
	}
	return names[0]
}

// soleNodes returns the node of each failure domain that has disks, or 0 if it has several.
func soleNodes(routes *wire.Routes) map[string]uint64 {
	nodes := map[string]uint64{}
	for _, d := range routes.GetDisks() {
		if node, ok := nodes[d.Domain]; !ok {
			nodes[d.Domain] = d.Node
		} else if node != d.Node {
			nodes[d.Domain] = 0
		}
	}
	return nodes
}

// domainKind returns what a safe span survives the loss of.
func domainKind(routes *wire.Routes) string {
	for _, node := range soleNodes(routes) {
		if node == 0 {
			return "failure domain"
		}
	}
	return "node"
}

// addDisks advises where to add disks to a storage class.
func (e *diagnosis) addDisks(class uint32) string {
	return "add disks to " + WhereToAdd(e.Map, e.outlooks[class].Space, 0)
}

// lowSafeSpace returns the first storage class whose safe space is low.
func (e *diagnosis) lowSafeSpace() (class uint32, found bool) {
	for _, class := range slices.Sorted(maps.Keys(e.outlooks)) {
		if o := e.outlooks[class]; o.IsSafe && o.isLow() {
			return class, true
		}
	}
	return 0, false
}

// noSafeSpace reports when new files don't survive the loss of a failure domain. Shards count only the files that
// depend on one node, and only once they exist.
func (e *diagnosis) noSafeSpace() {
	for _, class := range slices.Sorted(maps.Keys(e.outlooks)) {
		o := e.outlooks[class]
		if span := uint64(o.Spans.MaxSize); !o.IsSafe || o.Bytes >= span || o.Fits < o.Bytes+span {
			continue
		}
		var short shortage
		for _, state := range e.diskStates(o.Spans) {
			short.add(state)
		}
		e.problem(ofCluster("too-few-domains"), false,
			short.remedy()+" to "+WhereToAdd(e.Map, o.Space, 0)+"; the nodes then spread these files",
			"new files don't survive the loss of a %s: too few of them have disks that take new blocks for %s%s",
			domainKind(e.Map), o.Spans.Parity, short)
		return
	}
}
