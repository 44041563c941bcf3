package health

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
)

// blockedUDP reports nodes that reach each other over TCP only. A node that is cut off from several others is reported
// once.
func (e *diagnosis) blockedUDP() {
	others := map[uint64]map[uint64]bool{}
	add := func(a, b uint64) {
		if others[a] == nil {
			others[a] = map[uint64]bool{}
		}
		others[a][b] = true
	}
	for _, n := range e.Nodes {
		for _, m := range n.Members {
			if m.TcpOnly && e.reports[m.Id] != nil {
				add(n.Id, m.Id)
				add(m.Id, n.Id)
			}
		}
	}
	report := func(who, port string) {
		e.problem(ofCluster("udp-blocked"), false,
			"open UDP port "+port+" between the nodes, in both directions, as for TCP; until then a busy "+
				"node may be declared dead", "UDP is blocked between %s, and TCP is not", who)
	}
	all := len(e.Nodes) > 2
	for _, n := range e.Nodes {
		all = all && len(others[n.Id]) == len(e.Nodes)-1
	}
	if all {
		report(fmt.Sprintf("all %d nodes", len(e.Nodes)), e.port(e.Nodes[0].Id))
		return
	}
	for len(others) > 0 {
		ids := slices.Sorted(maps.Keys(others))
		worst := slices.MaxFunc(ids, func(a, b uint64) int { return len(others[a]) - len(others[b]) })
		name := func(id uint64) string { return e.nodeNames(map[uint64]bool{id: true}) }
		who := fmt.Sprintf("%s and %d other nodes", name(worst), len(others[worst]))
		for id := range others[worst] {
			if len(others[worst]) == 1 {
				who = name(worst) + " and " + name(id)
			}
			if delete(others[id], worst); len(others[id]) == 0 {
				delete(others, id)
			}
		}
		delete(others, worst)
		report(who, e.port(worst))
	}
}

// port returns the port of a node's address.
func (e *diagnosis) port(node uint64) string {
	_, port, _ := net.SplitHostPort(e.address(node))
	return port
}

// AdvertiseAdvice says what to do about advertised addresses that a client can't reach.
const AdvertiseAdvice = "add a route or a firewall rule for this machine, or start the nodes with " +
	"--advertise and host names that resolve on each network"

// NoAnswer explains an Input without any report. The caller has a cluster map, so it has reached a node before.
func NoAnswer(in Input) string {
	const maxListed = 3
	nodes := in.Map.GetNodes()
	var listed []string
	for _, n := range nodes[:min(len(nodes), maxListed)] {
		listed = append(listed, fmt.Sprintf("%s (%s)", n.Address, causeOf(in.Errors[n.Id])))
	}
	if more := len(nodes) - maxListed; more > 0 {
		listed = append(listed, fmt.Sprintf("and %d more", more))
	}
	return fmt.Sprintf("no node answers at its advertised address: %s; if the nodes run, %s; 'eggs doctor' tests "+
		"each address, and the MTU", strings.Join(listed, ", "), AdvertiseAdvice)
}
