package rpc

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
)

// subscribeByName is subscribe for an address whose host may be a name for several nodes. A dial of the name uses only
// the first address that accepts or times out, which may be stale, or a node that does not serve. So after a failure
// each address of a seed is tried. The error remains that of the name.
func (w *Watcher) subscribeByName(c *Client, addr string) (ok bool, err error) {
	if ok, err = w.subscribe(c, addr); ok || !slices.Contains(w.seeds, addr) {
		return ok, err
	}
	for _, each := range w.addressesOf(c.ctx, addr) {
		if ok, err := w.subscribe(c, each); ok {
			return true, err
		}
	}
	return false, err
}

// addressesOf resolves a seed's name, and returns its addresses in random order if it has several.
func (w *Watcher) addressesOf(ctx context.Context, seed string) []string {
	host, port, err := net.SplitHostPort(seed)
	if _, notIP := netip.ParseAddr(host); err != nil || notIP == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, DialTimeout)
	defer cancel()
	addrs, err := w.lookup(ctx, host)
	if err != nil || len(addrs) < 2 {
		return nil
	}
	for i, ip := range addrs {
		addrs[i] = net.JoinHostPort(ip, port)
	}
	rand.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
	return addrs
}
