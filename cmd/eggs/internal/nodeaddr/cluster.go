package nodeaddr

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"eggsfs/wire"
)

// resolveTime bounds the lookup of one host name. A name that takes longer counts as unknown.
const resolveTime = 2 * time.Second

// Cluster has the addresses of the cluster that a command works on, as normalized by resolveAddress. It is nil if
// the cluster does not answer.
type Cluster map[netip.AddrPort]bool

// ClusterOf returns the addresses of a cluster's nodes, and those by which it was reached.
func ClusterOf(routes *wire.Routes, seeds []string) Cluster {
	addrs := slices.Clone(seeds)
	for _, n := range routes.GetNodes() {
		addrs = append(addrs, n.Address)
	}
	resolved := make([][]netip.AddrPort, len(addrs))
	var wg sync.WaitGroup
	for i, addr := range addrs {
		wg.Go(func() { resolved[i] = resolveAddress(addr) })
	}
	wg.Wait()
	own := Cluster{}
	for _, a := range slices.Concat(resolved...) {
		own[a] = true
	}
	return own
}

// Excludes reports whether all of addrs are known not to be the cluster's.
func (own Cluster) Excludes(addrs []string) bool {
	return own != nil && len(addrs) > 0 && !slices.ContainsFunc(addrs, func(addr string) bool {
		resolved := resolveAddress(addr)
		return len(resolved) == 0 || slices.ContainsFunc(resolved, func(a netip.AddrPort) bool { return own[a] })
	})
}

// Includes reports whether one of addrs is known to be the cluster's.
func (own Cluster) Includes(addrs []string) bool {
	return slices.ContainsFunc(addrs, func(addr string) bool {
		return slices.ContainsFunc(resolveAddress(addr), func(a netip.AddrPort) bool { return own[a] })
	})
}

// resolveAddress returns what HOST[:PORT] stands for, or nothing if that is unknown. All IP addresses of this machine
// become one, since a node may listen on all of them.
func resolveAddress(addr string) (all []netip.AddrPort) {
	parsed := Parse(addr)
	if len(parsed) != 1 {
		return nil
	}
	host, portText, _ := net.SplitHostPort(parsed[0])
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil || port == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), resolveTime)
	defer cancel()
	ips, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", cmp.Or(host, "0.0.0.0")) // none on failure
	for _, ip := range ips {
		if ip = ip.Unmap(); isLocal(ip) {
			ip = netip.IPv4Unspecified()
		}
		all = append(all, netip.AddrPortFrom(ip, uint16(port)))
	}
	return all
}

// isLocal reports whether an IP address is this machine's.
func isLocal(ip netip.Addr) bool {
	return ip.IsLoopback() || ip.IsUnspecified() || slices.ContainsFunc(interfaceAddrs(), func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.Equal(ip.AsSlice())
	})
}

var interfaceAddrs = sync.OnceValue(func() []net.Addr {
	all, _ := net.InterfaceAddrs() // none on failure
	return all
})
