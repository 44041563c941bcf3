package web

import (
	"net"
	"net/netip"

	"eggsfs/internal/display"
	"eggsfs/wire"
)

// maxPeerPages is how many other nodes' pages the banner offers.
const maxPeerPages = 3

// peerPage is the status page of another node.
type peerPage struct{ Name, URL string }

// servedBy records which node serves the page, and where a reader can go when that stops answering.
func (l *model) servedBy(self uint64) {
	name := func(node uint64) string { return l.hosts.Annotate("node " + display.ShortID(node)) }
	l.self, l.Self = self, name(self)
	for _, n := range l.st.Nodes {
		if url := pageURL(n); url != "" && n.Id != l.self && len(l.Peers) < maxPeerPages {
			l.Peers = append(l.Peers, peerPage{name(n.Id), url})
		}
	}
}

// pageURL returns the address of a node's page. It returns "" if it has none, or only on another machine's loopback.
func pageURL(n *wire.NodeStatus) string {
	page, err := netip.ParseAddrPort(n.Http)
	host, _, _ := net.SplitHostPort(n.Address)
	advertised, _ := netip.ParseAddr(host) // a name is no loopback address
	switch {
	case err != nil, page.Addr().IsLoopback() && !advertised.IsLoopback():
		return ""
	case page.Addr().IsUnspecified():
		_, port, _ := net.SplitHostPort(n.Http)
		return "http://" + net.JoinHostPort(host, port) + "/"
	}
	return "http://" + page.String() + "/"
}
